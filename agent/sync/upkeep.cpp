#include "agent/sync/upkeep.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include <fmt/format.h>

#include "agent/sync/waits.hpp"
#include "agent/sync/wal_marker.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"

namespace asio = boost::asio;
using namespace std::chrono_literals;

namespace tapline::sync {

namespace {

constexpr std::chrono::milliseconds failure_pause = 1s;
constexpr std::chrono::milliseconds longest_full_pause = 10s;
constexpr std::chrono::milliseconds longest_checkpoint_pause = 5min;

/// How long counts may be old while the tap works; a WAL grows by some 4 pages a pour.
constexpr std::chrono::milliseconds count_pause = 50ms;
/// Between two removals: the WAL is copied back meanwhile.
constexpr std::chrono::milliseconds prune_pause = 200ms;

/// Between two looks at old rows: a million of them takes 20 s, and the card is hardly busy.
constexpr std::chrono::milliseconds heal_pause = 100ms;
constexpr std::chrono::milliseconds heal_anew_pause = 30s;

}  // namespace

Upkeep::Upkeep(UpkeepRules rules, Clock& clock, Store& store, SyncStatus& status)
    : rules_(rules),
      clock_(clock),
      store_(store),
      status_(status),
      signal_(clock),
      progress_(clock),
      custody_(rules.custody) {}

asio::awaitable<void> Upkeep::run() {
    while (!stopping_) {
        const Due due = next_due();
        const auto now = clock_.now_mono();
        if (due.task == Task::none || due.at > now) {
            auto limit = forever;
            if (due.task != Task::none) {
                limit = std::min(forever, due.at - now);
            }
            progress_.step("wait for upkeep", limit);
            sleeps_until_ = now + limit;
            static_cast<void>(co_await signal_.wait(limit));
            sleeps_until_ = MonoTime::min();
            continue;
        }
        progress_.step("upkeep", disk_limit);
        try {
            co_await perform(due.task);
        } catch (const Error& failure) {
            if (failure.code() == "journal_closed") {
                open_ = false;
            } else if (failure.kind() == ErrorKind::storage_busy) {
                not_before_ = clock_.now_mono() + busy_pause;
            } else {
                not_before_ = clock_.now_mono() + failure_pause;
                const bool full = failure.kind() == ErrorKind::storage_full;
                disk_full_ = full && due.task != Task::make_room;
                if (full && !disk_full_) {
                    // It has written pages all the same, and will again.
                    pause_checkpoints(failure_pause, longest_full_pause);
                }
                if (on_failure_) {
                    on_failure_(failure);
                }
            }
        }
    }
    progress_.ended();
}

void Upkeep::stop() {
    stopping_ = true;
    signal_.notify();
}

void Upkeep::opened() {
    open_ = true;
    opened_at_ = clock_.now_mono();
    prune_at_ = opened_at_ + rules_.first_prune;
    prune_begun_ = false;
    counted_seq_ = -1;
    clock_due_ = true;
    wal_dirty_ = true;
    checkpoint_pause_ = {};
    heal_at_ = clock_.now_mono() + heal_pause;
    changed();
    others_wrote_ = false;
}

void Upkeep::changed() {
    custody_.rows_arrived(clock_.now_mono());
    checkpoint_pause_ = {};
    others_wrote_ = true;
    if (clock_stepped() || rules_.boot.synchronized() != synchronized_) {
        clock_due_ = true;
    }
    wrote();
}

void Upkeep::wrote() {
    const auto now = clock_.now_mono();
    last_activity_ = now;
    wal_dirty_ = true;
    if (!count_at_) {
        count_at_ = now + count_pause;
    }
    if (const Due due = next_due(); due.task != Task::none && due.at < sleeps_until_) {
        signal_.notify();
    }
}

void Upkeep::found_full() {
    // A copied WAL isn't always room enough.
    const auto now = clock_.now_mono();
    if (now >= found_full_not_before_) {
        found_full_not_before_ = now + longest_full_pause;
        disk_full_ = true;
        signal_.notify();
    }
}

void Upkeep::expect_ack(bool expected) {
    if (custody_.ack_expected() != expected) {
        custody_.expect_ack(expected);
        signal_.notify();
    }
}

Upkeep::Due Upkeep::next_due() const {
    Due due;
    if (!open_) {
        return due;
    }
    if (disk_full_) {
        return Due{Task::make_room, {}};  // the next time that there is room may be short
    }
    const auto consider = [&](Task task, MonoTime at) {
        at = std::max(at, not_before_);
        if (due.task == Task::none || at < due.at) {
            due = Due{task, at};
        }
    };
    if (clock_due_) {
        consider(Task::clock, not_before_);
    }
    if (const auto mark_at = custody_.due()) {
        consider(Task::mark, *mark_at);
    }
    if (heal_at_) {
        consider(Task::heal, *heal_at_);
    }
    if (count_at_) {
        consider(Task::count, *count_at_);
    }
    if (wal_dirty_) {
        const auto at = wal_is_large() ? last_activity_ : last_activity_ + rules_.checkpoint_quiet;
        consider(Task::checkpoint, std::max(at, checkpoint_not_before_));
    }
    // The writer's time counts more; but a full card would stop it altogether.
    const bool at_once = status_.room >= Room::scarce;
    const auto quiet = last_activity_ + rules_.checkpoint_quiet;
    consider(Task::prune, at_once ? prune_at_ : std::max(prune_at_, quiet));
    return due;
}

asio::awaitable<void> Upkeep::perform(Task task) {
    switch (task) {
        case Task::none:
            co_return;
        case Task::clock: {
            co_await note_clock();
            co_return;
        }
        case Task::mark: {
            co_await mark();
            co_return;
        }
        case Task::checkpoint: {
            co_await checkpoint();
            co_return;
        }
        case Task::prune: {
            co_await prune();
            co_return;
        }
        case Task::count: {
            co_await count();
            co_return;
        }
        case Task::make_room: {
            co_await make_room();
            co_return;
        }
        case Task::heal: {
            co_await heal();
            co_return;
        }
    }
}

asio::awaitable<void> Upkeep::mark() {
    const auto before = custody_.glance(clock_.now_mono());
    const auto limit = rules_.marks_per_lock;
    auto work = [limit](journal::Journal& journal) {
        return journal.mark_held(std::numeric_limits<Seq>::max(), limit);
    };
    const journal::Marked marked = co_await store_.with(work);
    if (marked.rows > 0) {
        wrote();
        // Until central answers, no guest waits for it again.
        custody_.expect_ack(false);
    }
    if (!marked.more) {
        custody_.nothing_left(before);
        custody_.marked(clock_.now_mono());
    }
}

asio::awaitable<void> Upkeep::checkpoint() {
    const auto activity = last_activity_;
    const auto before = status_.wal_pages;
    auto work = [](journal::Journal& journal) { return journal.checkpoint(); };
    status_.wal_pages = co_await store_.with(work);
    if (on_counted_) {
        on_counted_();
    }
    if (status_.wal_pages == 0) {
        // A commit that came meanwhile has pages of its own in the WAL.
        wal_dirty_ = last_activity_ != activity;
        checkpoint_pause_ = {};
        co_return;
    }
    if (status_.wal_pages < before) {
        checkpoint_pause_ = {};  // the tap went on writing: the rest comes when that is due
        co_return;
    }
    // A reader or the writer was in the way; a long reader must not make us try for ever.
    const auto least = wal_is_large() ? 100ms : std::chrono::milliseconds(rules_.checkpoint_quiet);
    pause_checkpoints(least, longest_checkpoint_pause);
}

void Upkeep::pause_checkpoints(std::chrono::milliseconds least, std::chrono::milliseconds most) {
    checkpoint_pause_ = std::clamp(checkpoint_pause_ * 2, least, most);
    checkpoint_not_before_ = clock_.now_mono() + checkpoint_pause_;
}

/// A WAL that is copied back is written from its beginning again, which takes no room; and what may
/// be pruned can only be once something can be written.
asio::awaitable<void> Upkeep::make_room() {
    co_await count();
    co_await checkpoint();
    disk_full_ = false;
    if (on_room_) {
        on_room_();
    }
}

bool Upkeep::wal_is_large() const {
    const bool alarm = status_.room >= Room::alarm;
    return status_.wal_pages > (alarm ? rules_.checkpoint_pages_in_alarm : rules_.checkpoint_pages);
}

asio::awaitable<void> Upkeep::count() {
    count_at_.reset();
    const bool others_wrote = std::exchange(others_wrote_, false);
    const bool left_wal = status_.left_wal_mode && counted_seq_ < 0;
    auto work = [left_wal, file = status_.file](journal::Journal& journal) {
        auto found = journal.counts();
        if (left_wal) {
            write_wal_marker(file, found.max_seq);
        }
        return found;
    };
    const journal::Counts counts = co_await store_.with(work);
    // A person who wants old pours sent again sets them to `new`, and the tap refuses guests. A new
    // pour may hide that, so they are looked at a while after one, too. The old sync loop writes
    // marks all the time, so not at once each time.
    const auto now = clock_.now_mono();
    const bool poured = counts.max_seq > counted_seq_;
    if (others_wrote && poured && counted_seq_ >= 0) {
        status_.left_wal_mode = false;
    }
    if (others_wrote && !poured) {
        heal_anew_ = true;
        heal_at_ = std::max(now, heal_anew_not_before_);
        custody_.rows_arrived(now);
    } else if (others_wrote && !heal_at_) {
        heal_anew_ = true;
        heal_at_ = now + heal_anew_pause;
    }
    counted_seq_ = counts.max_seq;
    status_.max_seq = counts.max_seq;
    status_.depth = counts.depth;
    status_.oldest_recorded_at = counts.oldest_recorded_at;
    status_.wal_pages = counts.wal_pages;
    status_.free_bytes = counts.free_bytes;
    look_at_room(counts);
    if (on_counted_) {
        on_counted_();
    }
}

asio::awaitable<void> Upkeep::heal() {
    const bool anew = std::exchange(heal_anew_, false);
    if (anew) {
        heal_anew_not_before_ = clock_.now_mono() + heal_anew_pause;
    }
    auto work = [anew](journal::Journal& journal) {
        if (anew) {
            journal.look_again();
        }
        return journal.heal_settled();
    };
    const journal::Marked healed = co_await store_.with(work);
    if (anew) {
        custody_.rows_arrived(clock_.now_mono());
    }
    heal_at_.reset();
    if (healed.more) {
        heal_at_ = clock_.now_mono() + heal_pause;
    }
    if (healed.rows > 0) {
        wrote();
    }
}

std::chrono::seconds Upkeep::running() const {
    return std::chrono::duration_cast<std::chrono::seconds>(clock_.now_mono() - opened_at_);
}

asio::awaitable<void> Upkeep::prune() {
    journal::PruneOrder order;
    order.running = running();
    const bool alarm = status_.room >= Room::alarm;
    order.rows = alarm ? rules_.prunes_per_lock_in_alarm : rules_.marks_per_lock;
    const bool scarce = status_.room >= Room::scarce;
    order.keep = scarce ? std::chrono::seconds(0) : rules_.keep_pours;
    if (scarce || prune_begun_) {
        order.at_least = 1;
    }
    // For a job that fails.
    prune_at_ = clock_.now_mono() + rules_.first_prune;
    auto work = [order](journal::Journal& journal) { return journal.prune(order); };
    const journal::Pruned pruned = co_await store_.with(work);
    status_.pruned_through = pruned.through;
    pours_per_day_ = pruned.pours_per_day;
    prune_begun_ = pruned.more;
    // Scarce room is looked for each minute: central may have a backup by then, and once the card
    // is full it is too late to write.
    const auto period = scarce ? rules_.first_prune : rules_.prune_period;
    prune_at_ = clock_.now_mono() + (pruned.more ? prune_pause : period);
    wal_dirty_ = wal_dirty_ || pruned.rows > 0;
    if (!count_at_) {
        count_at_ = clock_.now_mono();  // others fill the card, too
    }
}

void Upkeep::look_at_room(const journal::Counts& counts) {
    const Room before = status_.room;
    status_.days_left = days_left(counts, pours_per_day_);
    status_.room = room_of(counts.free_bytes, status_.days_left, before);
    if (status_.room == before) {
        return;
    }
    const auto level = status_.room > before ? spdlog::level::warn : spdlog::level::info;
    spdlog::log(
        level,
        "{}: room on the card is {}: {} MiB free{}{}",
        status_.file,
        name_of(status_.room),
        counts.free_bytes >> 20U,
        status_.days_left ? fmt::format(", about {} of pours", counted(*status_.days_left, "day"))
                          : "",
        status_.room == Room::ample ? "" : fmt::format(" ({})", what_to_do(status_.room))
    );
    if (status_.room >= Room::scarce && before < Room::scarce) {
        prune_at_ = clock_.now_mono();
    }
}

bool Upkeep::clock_stepped() const {
    return journal::is_clock_step(journal::read_clocks(clock_).origin_ms(), clock_origin_ms_);
}

journal::ClockSource Upkeep::clock_source() const {
    const auto read = [&clock = clock_] { return journal::read_clocks(clock); };
    return {rules_.boot.id(), read, rules_.boot.synchronized};
}

asio::awaitable<void> Upkeep::clock_measured(journal::ClockMeasurement measured) {
    central_clock_ = measured;
    report_wrong_clock();
    auto work = [measured](journal::Journal& journal) {
        return journal.add_clock_measurement(measured);
    };
    const bool worth_writing = co_await store_.with(work);
    if (worth_writing) {
        clock_due_ = true;
        signal_.notify();
    }
}

void Upkeep::report_wrong_clock() {
    if (!central_clock_) {
        return;
    }
    const auto ahead_ms = journal::wrong_clock_ms(*central_clock_, journal::read_clocks(clock_));
    if (ahead_ms && !status_.clock_ahead_ms) {
        spdlog::warn("{}: this device's clock is {}", status_.file, wrong_clock_text(*ahead_ms));
    }
    status_.clock_ahead_ms = ahead_ms;
}

asio::awaitable<void> Upkeep::note_clock() {
    clock_origin_ms_ = journal::read_clocks(clock_).origin_ms();
    synchronized_ = rules_.boot.synchronized();
    report_wrong_clock();
    auto work = [](journal::Journal& journal) { return journal.note_clock(); };
    const bool written = co_await store_.with(work);
    clock_due_ = clock_stepped();
    if (written) {
        wrote();
    }
}

}  // namespace tapline::sync
