#include "agent/own_table/follower.hpp"

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <utility>

#include <fmt/format.h>

#include "agent/own_table/location.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::own_table {

namespace {

using namespace std::chrono_literals;

/// These are read after each change, because a program completes or corrects its newest rows.
constexpr std::int64_t rows_at_end = 32;
/// A row is dated by its copy if it can't have been there for longer than this.
constexpr std::chrono::milliseconds prompt_time = 1s;
/// The coarsest resolution of a file's time, that of FAT.
constexpr std::chrono::milliseconds file_time_step = 2s;
constexpr std::chrono::milliseconds retry_pause = 1s;
/// Sweeps take a fifth of the time, as long as each row is still read once in five minutes.
constexpr int sweep_spacing = 5;
constexpr std::chrono::milliseconds longest_sweep_period = 5min;
constexpr std::int64_t polls_per_sweep = 2'000;
/// Keys that jump further are times or random numbers.
constexpr std::int64_t longest_key_gap = 10'000;
constexpr std::int64_t longest_first_key_gap = 50;

/// It takes back the slice, so that the person is asked about all of its rows.
void refuse_too_many(std::int64_t doubtful_rows) {
    if (doubtful_rows > max_doubtful_rows) {
        throw Error(
            ErrorKind::data,
            "many_doubtful",
            fmt::format("more than {} of its old rows have changed", max_doubtful_rows)
        );
    }
}

/// Whether the keys up to `highest` were mostly given one by one.
bool counts_up(Records& records, std::int64_t highest) {
    constexpr std::int64_t sample = 6;
    std::int64_t balance = 0;
    for (std::int64_t key = highest; key > std::max<std::int64_t>(highest - sample, 0); --key) {
        balance += records.latest(std::to_string(key)) ? 1 : -1;
    }
    return balance >= 0;
}

}  // namespace

Follower::Follower(std::filesystem::path journal, const Clock& clock)
    : journal_file_(std::move(journal)), clock_(clock) {}

journal::Database& Follower::journal() {
    if (!journal_) {
        journal_.emplace(journal_file_, journal::OpenOptions{.busy_timeout = 1s});
        // Central may have a pour a moment after its commit, so a power cut must not undo that.
        journal_->exec("PRAGMA synchronous=FULL; PRAGMA cache_size=-512");
    }
    return *journal_;
}

void Follower::poll(const std::stop_token& stop) noexcept {
    if (failing_since_ && clock_.now_mono() < retry_at_) {
        return;
    }
    try {
        follow(stop);
        failing_since_.reset();
    } catch (const Error& failure) {
        report(failure);
    }
}

void Follower::follow(const std::stop_token& stop) {
    const MonoTime now = clock_.now_mono();
    if (FileState state = state_of(program_file_of(journal_file_)); state != state_) {
        state_ = std::move(state);
        changed_at_ = now;
        // A commit may end within the same tick of the file's time, after the first reading.
        end_readings_due_ = 2;
        is_sweep_due_ = true;
    }
    if (end_readings_due_ > 0 || !changing_.empty()) {
        read_end(stop);
        end_readings_due_ = std::max(end_readings_due_ - 1, 0);
    }
    end_read_at_ = now;
    if (!sweep_ && is_sweep_due_ && now >= next_sweep_at_) {
        sweep_ = Sweep{now, clock_.now_utc()};
        is_sweep_due_ = now - changed_at_ < file_time_step || !changing_.empty();
    }
    for (std::int64_t rows = 0; sweep_ && rows <= known_rows_ / polls_per_sweep;) {
        rows += slice_rows_;
        sweep_slice();
    }
    if (!sweep_ && !is_sweep_due_ && all_read_at_) {
        all_read_at_ = now;
        all_read_ms_ = clock_.now_utc().time_since_epoch().count();
        journal_.reset();
    }
}

void Follower::catch_up() {
    read_end({});
    for (sweep_ = Sweep{clock_.now_mono(), clock_.now_utc()}; sweep_;) {
        sweep_slice();
    }
}

bool Follower::in_slice(const Work& work) {
    bool is_read = false;
    retry_overlapped(slice_rows_, rows_per_slice, [&] {
        // The write lock comes first, so that no command records a later snapshot meanwhile.
        journal::Transaction transaction(journal());
        auto stored = read_source(journal());
        if (!stored || stored->is_stopped || !stored->question.empty()) {
            return;
        }
        // It is stored only along with something else, so that an idle Pi writes nothing.
        stored->read_ms = all_read_at_ ? all_read_ms_ : stored->read_ms;
        Source source = *stored;
        known_rows_ = Records(journal()).count();
        read_snapshot(program_file_of(journal_file_), [&](journal::Database& database) {
            TableQuery query(database, source);
            work(source, query);
        });
        source.failure = source.failure_hint = "";
        if (source != *stored || Records(journal()).count() != known_rows_) {
            store_source(journal(), source);
        }
        test_stop_at("table.copied");
        transaction.commit();
        is_read = true;
    });
    return is_read;
}

/// Steps back from the end to a row that has a record, so the cost depends only on the new rows.
Position Follower::find_known_end(TableQuery& query) {
    for (std::int64_t offset = rows_at_end;; offset *= 8) {
        const auto row = query.row_from_end(offset);
        if (!row) {
            return {};
        }
        const auto record = row->key ? Records(journal()).latest(*row->key) : std::nullopt;
        if ((record && !record->is_gone) || !row->is_complete) {
            return row->position;
        }
    }
}

/// Notes which keys the program has given up, and which it has given to rows that we never saw.
Sighting Follower::follow_keys(Source& source, TableQuery& query, bool is_prompt) {
    Sighting sighting{.is_prompt = is_prompt, .is_rewritten = looks_rewritten(journal(), query)};
    source.has_glass = source.has_glass && !sighting.is_rewritten;
    const auto keys = query.numbered_keys();
    if (!keys) {
        return sighting;
    }
    Records records(journal());
    const std::int64_t before = std::exchange(source.top_key, keys->top);
    if (keys->top < before) {
        records.mark_gone(keys->top);
    }
    source.highest_key = source.highest_key == unknown_key ? keys->top : source.highest_key;
    if (const std::int64_t highest = source.highest_key; keys->top > highest) {
        const std::int64_t missed = keys->top - highest - query.count_keys_above(highest);
        if (missed > 0 && missed <= (highest == 0 ? longest_first_key_gap : longest_key_gap) &&
            !keys->may_skip && source.missed_keys.empty() && counts_up(records, highest)) {
            source.missed_keys =
                fmt::format("{} from {} to {}", counted(missed, "key"), highest + 1, keys->top);
        }
        source.highest_key = keys->top;
    }
    sighting.came_with_others = is_prompt && keys->top - 1 > before;
    return sighting;
}

void Follower::read_end(const std::stop_token& stop) {
    struct Progress {
        std::optional<Position> position;
        Sighting sighting;
        std::map<std::string, Changing> changing;
        std::int64_t doubtful_rows = 0;
        bool is_done = false;
    };

    Progress done;
    Progress next;
    const auto read = [&](Source& source, TableQuery& query) {
        next = done;
        const MonoTime now = clock_.now_mono();
        const std::int64_t top_key = source.top_key;
        if (!next.position) {
            const bool is_prompt = end_read_at_ && now - *end_read_at_ <= prompt_time;
            next.sighting = follow_keys(source, query, is_prompt);
            next.position = find_known_end(query);
        }
        Copier copier(journal(), source, query, next.sighting);
        auto rows = query.rows_after(*next.position, slice_rows_);
        next.is_done = std::ssize(rows) < slice_rows_;
        bool has_new_row = source.top_key > top_key;
        for (Row& row : rows) {
            next.position = row.position;
            const auto seen = changing_.find(row.key.value_or(""));
            Changing change =
                seen == changing_.end() ? Changing{row.print.stored, now} : seen->second;
            if (change.stored != row.print.stored) {
                change = {row.print.stored, now, true};
            }
            const auto verdict = copier.examine(row, change.is_restless);
            if (!verdict) {
                continue;
            }
            // A program may update a row as the beer flows. Each step isn't a pour.
            const auto& old = verdict->record;
            if (verdict->fate != Fate::known && old && old->key == row.key && !old->is_gone &&
                now - change.since < settle_time && std::ssize(next.changing) <= rows_at_end) {
                next.changing[*row.key] = change;
                continue;
            }
            refuse_too_many(next.doubtful_rows += verdict->is_doubtful() ? 1 : 0);
            has_new_row |= verdict->fate != Fate::known;
            copier.apply(row, *verdict);
        }
        source.lone_rows = rows.size() > 1 ? 0 : source.lone_rows + (has_new_row ? 1 : 0);
    };
    while (!done.is_done && !stop.stop_requested() && in_slice(read)) {
        done = next;
    }
    changing_ = std::move(done.changing);
}

void Follower::sweep_slice() {
    Sweep next = *sweep_;
    bool is_done = false;
    const bool is_read = in_slice([&](Source& source, TableQuery& query) {
        next = *sweep_;
        const bool is_prompt = all_read_at_ && clock_.now_mono() - *all_read_at_ <= prompt_time;
        const bool is_rewritten = looks_rewritten(journal(), query);
        Copier copier(
            journal(), source, query, {.is_prompt = is_prompt, .is_rewritten = is_rewritten}
        );
        // The end is left to read_end(), which knows more about it.
        const Position end = find_known_end(query);
        auto rows =
            end.empty() ? std::vector<Row>() : query.rows_after(next.position, slice_rows_, end);
        is_done = std::ssize(rows) < slice_rows_;
        for (Row& row : rows) {
            next.position = row.position;
            const bool is_changing = changing_.contains(row.key.value_or(""));
            if (const auto verdict = is_changing ? std::nullopt : copier.examine(row)) {
                refuse_too_many(next.doubtful_rows += verdict->is_doubtful() ? 1 : 0);
                copier.apply(row, *verdict);
            }
        }
        if (is_done) {
            source.keyless_rows = query.count_keyless_rows();
        }
    });
    sweep_ = next;
    if (is_done || !is_read) {
        const auto took = clock_.now_mono() - next.began;
        next_sweep_at_ = next.began + std::min(took * sweep_spacing, longest_sweep_period);
        all_read_at_ = is_read ? std::optional(next.began) : std::nullopt;
        all_read_ms_ = next.began_utc.time_since_epoch().count();
        sweep_.reset();
    }
}

/// A journal that can't be written has a problem of its own.
void Follower::update(const std::function<void(Source&)>& change) noexcept {
    try {
        journal::Transaction transaction(journal());
        if (const auto stored = read_source(journal())) {
            Source source = *stored;
            change(source);
            if (source != *stored) {
                store_source(journal(), source);
            }
        }
        transaction.commit();
    } catch (const Error& error) {
        spdlog::debug("{}", printable(error.what()));
    }
    journal_.reset();
}

void Follower::report(const Error& failure) {
    const MonoTime now = clock_.now_mono();
    failing_since_ = failing_since_.value_or(now);
    end_readings_due_ = 2;
    journal_.reset();
    const bool asks = failure.code() == "many_doubtful";
    if (!asks && now - *failing_since_ < failure_patience) {
        return;
    }
    retry_at_ = now + retry_pause;
    update([&](Source& source) {
        if (std::exchange(asks ? source.question : source.failure, failure.what()) !=
            failure.what()) {
            spdlog::warn("the table {}: {}", printable(source.table), printable(failure.what()));
        }
        source.failure_hint = failure.hint();
    });
}

void Follower::finish() noexcept {
    if (all_read_at_) {
        update([this](Source& source) { source.read_ms = all_read_ms_; });
    }
}

std::jthread start_following(const std::filesystem::path& journal) {
    return std::jthread([journal](const std::stop_token& stop) {
        Follower follower(journal, system_clock());
        std::mutex mutex;
        std::condition_variable_any never;
        for (std::unique_lock lock(mutex); !stop.stop_requested();) {
            follower.poll(stop);
            never.wait_for(lock, stop, poll_period, [] { return false; });
        }
        follower.finish();
    });
}

}  // namespace tapline::own_table
