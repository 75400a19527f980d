#include "agent/sync/syncer.hpp"

#include <algorithm>
#include <filesystem>
#include <utility>

#include <boost/asio/experimental/awaitable_operators.hpp>

#include "agent/journal/file/lock_holder.hpp"
#include "agent/journal/file/mount.hpp"
#include "agent/sync/waits.hpp"
#include "common/log.hpp"
#include "common/problem_catalog.hpp"
#include "common/spdlog.hpp"
#include "common/system/test_hook.hpp"

namespace asio = boost::asio;
using namespace std::chrono_literals;

namespace tapline::sync {

namespace {

constexpr BackoffLimits storage_backoff{1s, 60s, 1s};
/// How soon an ack that didn't fit on the disk is tried again.
constexpr std::chrono::milliseconds full_disk_retry = 30s;
constexpr std::chrono::milliseconds card_look_period = 60s;
/// Who removes the -wal removes the -shm next. An agent that had opened the journal in between
/// would have an index of the -wal of its own, and write over what the tap pours.
constexpr std::chrono::milliseconds swap_pause = 500ms;
constexpr std::chrono::milliseconds copy_look_period = 100ms;
/// `cp -p` sets the owner and the mode after the last byte.
constexpr int looks_at_whole_copy = 2;
constexpr std::chrono::milliseconds shut_out_patience = 5min;
/// Up to some 30 s: the tap is closed meanwhile.
constexpr int most_keep_tries = 5;
/// A hint may hold a command with several paths, which must not be cut off.
constexpr std::size_t max_hint_bytes = 2'000;
constexpr std::int64_t shortest_heartbeat_s = 2;  // what a small fleet is told during a hold
constexpr std::int64_t longest_heartbeat_s = 3'600;

SyncState state_without_journal(const Error& failure) {
    if (failure.code() == "not_adopted") {
        return SyncState::not_adopted;
    }
    if (failure.kind() == ErrorKind::unreachable) {
        return SyncState::missing;
    }
    const bool refused = failure.kind() == ErrorKind::refused ||
                         failure.kind() == ErrorKind::usage ||
                         failure.kind() == ErrorKind::storage_busy;
    return refused ? SyncState::refused : SyncState::storage_error;
}

struct Opened {
    journal::Identity identity;
    bool needs_check = false;
    bool left_wal_mode = false;
};

/// Of the file itself; a shape that isn't known is another matter.
bool is_damage(const Error& failure) {
    return failure.kind() == ErrorKind::storage_corrupt &&
           (failure.code() == "damaged" || failure.code() == "not_a_database");
}

}  // namespace

Syncer::Syncer(SyncOptions options, Seams seams)
    : options_(std::move(options)),
      clock_(seams.clock),
      store_(seams.store),
      client_(seams.transport, options_.controller, options_.agent_version),
      progress_(seams.clock),
      upkeep_(options_.upkeep, seams.clock, seams.store, status_),
      rows_(seams.clock),
      stop_(seams.clock),
      check_(seams.clock),
      backoff_(options_.backoff, options_.seed),
      storage_backoff_(storage_backoff, options_.seed + 1),
      on_change_([] {}) {
    status_.file = options_.file;
    status_.remote_revisions = options_.orders && options_.orders->accept;
    upkeep_.on_failure([this](const Error& failure) {
        const bool stopped = failure.code() == "read_only";
        read_only_ = read_only_ || stopped;
        complain(stopped ? SyncState::storage_error : status_.state, failure);
        if (is_damage(failure)) {
            damage_ = failure.what();
            rows_.notify();
        }
    });
    upkeep_.on_room([this] { rows_.notify(); });
    upkeep_.on_counted([this] { on_change_(); });
}

asio::awaitable<void> Syncer::run() {
    using asio::experimental::awaitable_operators::operator&&;
    auto rounds = run_rounds();
    auto upkeep = upkeep_.run();
    auto checks = run_checks();
    auto orders = run_orders();
    auto all = std::move(rounds) && std::move(upkeep) && std::move(checks) && std::move(orders);
    co_await std::move(all);
    co_await store_.close();
    progress_.ended();
}

const char* Syncer::stuck_at() const {
    if (progress_.late()) {
        return progress_.at();
    }
    return upkeep_.progress().late() ? upkeep_.progress().at() : nullptr;
}

void Syncer::stop() {
    states_.on(SyncEvent::stop_asked);
    rows_.notify();
    stop_.notify();
    check_.notify();
    order_changed_.notify();
    if (order_runner_) {
        order_runner_->cancel();
    }
    if (options_.mending.stop_check) {
        options_.mending.stop_check();
    }
}

void Syncer::wake() {
    upkeep_.changed();
    rows_.notify();
}

void Syncer::swapped() {
    states_.on(SyncEvent::swapped);
    rows_.notify();
    stop_.notify();  // pours may be in the old file only: no pause is worth them
    check_.notify();
}

void Syncer::locked(const std::string& who) {
    if (who.empty()) {
        spdlog::info(
            "{}: {} has ended its write transaction; the tap can pour",
            options_.file,
            status_.locked_by
        );
    } else {
        spdlog::error(
            "{}: the tap can't pour: {} has a write transaction open ({})",
            options_.file,
            who,
            journal::open_write_advice
        );
    }
    status_.locked_by = who;
    on_change_();
}

asio::awaitable<void> Syncer::run_rounds() {
    while (states_.running()) {
        std::optional<Error> failure;
        progress_.step("turn", 0ms);
        if (test_hangs_at("turn")) {
            co_await clock_.sleep(24h);
        }
        try {
            co_await round();
        } catch (const Error& caught) {
            failure = caught;
        }
        // The way out of one failure may meet another: the ack that is written down before a pause
        // finds a card that fails, too.
        while (failure && states_.running()) {
            Error met = *std::exchange(failure, std::nullopt);
            try {
                co_await recover(std::move(met));
            } catch (const Error& caught) {
                failure = caught;
            }
        }
    }
    upkeep_.stop();
    if (states_.has_file()) {
        co_await close();
    }
}

asio::awaitable<void> Syncer::round() {
    if (states_.is(FileState::replaced)) {
        const bool kept = co_await keep_unsent();
        if (!kept) {
            co_return;
        }
        spdlog::warn(
            "{}: the journal file was replaced or overwritten; reopening it", options_.file
        );
        // While we hold the old -shm, SQLite gives it to a new journal as it is.
        co_await close_file();
        co_await pause(swap_pause);
    }
    if (!states_.has_file()) {
        progress_.step("open", disk_limit);
        co_await open();
    }
    if (options_.first_pause.count() > 0) {
        const auto rest = std::exchange(options_.first_pause, {});
        upkeep_.expect_ack(false);
        co_await pause(rest);
        co_return;
    }
    if (!damage_.empty()) {
        throw Error(ErrorKind::storage_corrupt, "damaged", options_.file + ": " + damage_, "");
    }
    if (options_.offline) {
        const Error& why = *options_.offline;
        throw Error(ErrorKind::unreachable, why.code(), why.what(), why.hint());
    }
    if (states_.needs_hello()) {
        co_await greet();
    }
    if (states_.needs_hello()) {
        co_return;
    }
    co_await drain();
    if (!states_.needs_hello() && damage_.empty()) {
        co_await wait_for_rows();
    }
}

/// Pours that only the old file has. While they can't be kept it stays open, and this is false.
asio::awaitable<bool> Syncer::keep_unsent() {
    progress_.step("keep what wasn't sent", options_.mending.limit);
    const Seq acked = position_.seq;
    auto work = [acked](journal::Journal& journal) { return journal.keep_unsent(acked); };
    std::string copy;
    std::optional<Error> failure;
    try {
        copy = co_await store_.with(work);
    } catch (const Error& caught) {
        failure = caught;
    }
    if (failure && (is_damage(*failure) || ++keep_tries_ >= most_keep_tries)) {
        spdlog::error(
            "{}: the pours after seq {} were only in the old file, and couldn't be saved: {}",
            options_.file,
            acked,
            printable(failure->what())
        );
        failure.reset();
    }
    if (failure) {
        complain(SyncState::storage_error, *failure);
        co_await pause(storage_backoff_.next());
        co_return false;
    }
    if (!copy.empty()) {
        spdlog::error(
            "{}: the journal had unsent pours when it was replaced or removed; they are saved in "
            "{} (send them with tapline-agent journal export, then tapline-central import)",
            options_.file,
            copy
        );
    }
    keep_tries_ = 0;
    co_return true;
}

asio::awaitable<void> Syncer::recover(Error failure) {
    if (!states_.running()) {
        co_return;
    }
    if (failure.code() == "unknown_shape" && options_.mending.take_back) {
        std::optional<Error> remaining = co_await take_table_back(std::move(failure));
        if (!remaining) {
            co_return;
        }
        failure = std::move(*remaining);
    }
    if (is_damage(failure)) {
        co_await mend(std::move(failure));
        co_return;
    }
    if (looks_odd(failure)) {
        const std::string found = co_await look_for_damage();
        if (!found.empty()) {
            Error damage(ErrorKind::storage_corrupt, "damaged", options_.file + ": " + found, "");
            co_await mend(std::move(damage));
            co_return;
        }
    }
    const ErrorKind kind = failure.kind();
    if (!states_.has_file() && failure.code() == "newer_revision") {
        co_await lower(std::move(failure));
    } else if (!states_.has_file()) {
        co_await wait_for_file(std::move(failure));
    } else if (failure.code() == "journal_closed") {
        co_await stop_orders();
        states_.on(SyncEvent::closed);
    } else if (failure.code() == "replaced") {
        states_.on(SyncEvent::swapped);
    } else if (kind == ErrorKind::storage_busy) {
        co_await pause(busy_pause);
    } else if (kind == ErrorKind::unreachable || kind == ErrorKind::protocol) {
        co_await wait_for_central(std::move(failure));
    } else {
        complain(SyncState::storage_error, failure);
        co_await close_file();
        co_await pause(storage_backoff_.next());
    }
}

asio::awaitable<void> Syncer::wait_for_file(Error failure) {
    if (failure.kind() == ErrorKind::storage_full) {
        status_.room = Room::alarm;
    }
    // The switch to WAL mode fails while the tap writes to the copy.
    awaits_copy_ = awaits_copy_ || (was_missing_ && failure.kind() == ErrorKind::storage_busy);
    complain(state_without_journal(failure), failure);
    // A directory that was read-only when the service started may be writable again. Only a new
    // process sees that, but one that was shut out from its start must not restart in a loop.
    const bool shut_out = failure.code() == "shut_out";
    const auto now = clock_.now_mono();
    fresh_start_at_ = std::min(fresh_start_at_, shut_out ? now + shut_out_patience : now);
    if (shut_out && now >= fresh_start_at_ && options_.fresh_start_wanted) {
        options_.fresh_start_wanted();
    }
    co_await pause(options_.reopen_pause);
}

asio::awaitable<void> Syncer::wait_for_central(Error failure) {
    states_.on(SyncEvent::hello_needed);
    if (states_.is(FileState::replaced)) {
        status_.asked_at.reset();
        co_return;  // the new file is opened first
    }
    if (clock_.now_mono() >= look_at_card_at_) {
        co_await look_at_card();
    }
    // A card that takes no pours is the worse of the two.
    if (!read_only_) {
        complain(SyncState::away, failure);
    }
    upkeep_.expect_ack(false);
    co_await write_down();
    const RetryCost cost = is_handshake_failure(failure) ? RetryCost::high : RetryCost::low;
    co_await pause_before_retry(backoff_.next(), cost);
}

asio::awaitable<void> Syncer::pause_before_retry(std::chrono::milliseconds rest, RetryCost cost) {
    const auto now = clock_.now_mono();
    failing_since_ = failing_since_.value_or(now);
    const std::chrono::milliseconds outage = now - *failing_since_;
    // `rest` is random, so adding it keeps the fleet's retries apart.
    const auto room = std::max(0ms, options_.backoff.cap - rest);
    rest += outage_pause(outage, cost, room);
    co_await pause(rest);
    // A metered link waits longer still, but only until there is a pour to send.
    const auto more = outage_pause(outage, RetryCost::high, options_.idle_heartbeat) - rest;
    if (more > 0ms && status_.depth == 0 && states_.running() && states_.is(FileState::open)) {
        progress_.step("pause", more);
        status_.next_try = clock_.now_utc() + more;
        on_change_();
        static_cast<void>(co_await rows_.wait(more));
        status_.next_try.reset();
    }
}

/// An ack that wasn't stored is dropped: the next hello brings the cursor back.
asio::awaitable<void> Syncer::close_file() {
    co_await stop_orders();
    states_.on(SyncEvent::closed);
    unwritten_.reset();
    upkeep_.closed();
    co_await store_.close();
}

asio::awaitable<void> Syncer::open() {
    if (options_.reopening.is_missing) {
        auto look = [this] { return options_.reopening.is_missing(); };
        awaits_copy_ = co_await run_on(store_.executor(), look);
        was_missing_ = was_missing_ || awaits_copy_;
    }
    co_await store_.open();
    auto work = [clock = upkeep_.clock_source()](journal::Journal& journal) {
        journal.watch_clock(clock);
        return Opened{journal.identity(), journal.needs_check(), journal.left_wal_mode()};
    };
    const Opened opened = co_await store_.with(work);
    const journal::Identity& identity = opened.identity;
    fresh_start_at_ = MonoTime::min();
    damage_.clear();
    check_at_ = clock_.now_mono();
    // What somebody put there may be two files in one: a -wal of another copy beside it.
    const bool put_there = states_.is(FileState::suspect);
    states_.on(identity.salvaged ? SyncEvent::opened_salvaged : SyncEvent::opened);
    if (!opened.needs_check && !put_there) {
        check_at_ += options_.mending.first_check;
    }
    // A backup that was put back isn't in WAL mode either.
    status_.left_wal_mode = opened.left_wal_mode && !put_there && !was_missing_;
    if (status_.left_wal_mode) {
        spdlog::error("{}: {} ({})", options_.file, left_wal_text, problem_remedy("journal_mode"));
    }
    was_missing_ = false;
    awaits_copy_ = false;
    check_.notify();
    position_ = Position{identity.acked_through, identity.acked_hash};
    ready_.reset();
    unmoved_.reset();
    unwritten_.reset();
    prunable_through_ = identity.prunable_through;
    target_ = pours_target(identity.journal_id, identity.epoch);
    status_.journal_id = identity.journal_id;
    status_.epoch = identity.epoch;
    status_.revision = identity.revision;
    status_.acked_through = identity.acked_through;
    status_.pruned_through = identity.pruned_through;
    spdlog::info(
        "{}: journal {} epoch {} at {}, acked through {}",
        options_.file,
        identity.journal_id,
        identity.epoch,
        identity.revision,
        identity.acked_through
    );
    enter(SyncState::starting);
    upkeep_.opened();
    co_await start_orders();
}

asio::awaitable<void> Syncer::leave() {
    // The file may have been removed a moment ago.
    if (states_.has_file() && !states_.is(RunState::left)) {
        states_.on(SyncEvent::leaving);
        static_cast<void>(co_await keep_unsent());
    }
}

/// The last act before the process ends: nothing may be left for the writer's own checkpoint.
asio::awaitable<void> Syncer::close() {
    co_await leave();
    co_await stop_orders();
    progress_.step("close", disk_limit);
    try {
        co_await write_down();
        const auto running = upkeep_.running();
        auto work = [running](journal::Journal& journal) {
            journal.note_running(running);
            return journal.checkpoint();
        };
        static_cast<void>(co_await store_.with(work));
    } catch (const Error& failure) {
        // Beside a busy tap the next start does it.
        if (failure.kind() != ErrorKind::storage_busy) {
            complain(SyncState::storage_error, failure);
        }
    }
}

/// What can be read is sent all the same; only an agent with nothing to write looks here.
asio::awaitable<void> Syncer::look_at_card() {
    progress_.step("look at the card", disk_limit);
    auto work = [](journal::Journal& journal) {
        const bool read_only = journal.read_only();
        if (!read_only) {
            journal.try_pour();
        }
        return read_only;
    };
    read_only_ = co_await store_.with(work);
    look_at_card_at_ = clock_.now_mono() + card_look_period;
    if (read_only_) {
        const auto directory = std::filesystem::path(options_.file).parent_path();
        complain(SyncState::storage_error, journal::read_only_error(directory, directory.string()));
    }
}

asio::awaitable<void> Syncer::wait_for_rows() {
    if (clock_.now_mono() >= look_at_card_at_) {
        co_await look_at_card();
    }
    const auto now = clock_.now_mono();
    const MonoTime hello_at = next_idle_hello();
    if (now >= hello_at) {
        states_.on(SyncEvent::hello_needed);
        co_return;
    }
    if (states_.running() && states_.is(FileState::open)) {
        // Acks that don't fit on the disk are a matter for the technician, though all is sent.
        const bool trouble = unmoved_ || unwritten_ || read_only_;
        const SyncState rest = trouble ? SyncState::storage_error : SyncState::idle;
        enter(states_.is(LinkState::held) ? SyncState::held : rest);
    }
    auto limit = std::chrono::milliseconds(std::min(hello_at, look_at_card_at_) - now);
    if (unmoved_ || unwritten_) {
        limit = std::min<std::chrono::milliseconds>(limit, full_disk_retry);
    }
    progress_.step("wait for pours", limit);
    static_cast<void>(co_await rows_.wait(limit));
}

asio::awaitable<void> Syncer::pause(std::chrono::milliseconds duration) {
    progress_.step("pause", duration);
    const auto until = clock_.now_mono() + duration;
    const FileState before = states_.file();
    status_.next_try = clock_.now_utc() + duration;
    on_change_();
    if (awaits_copy_) {
        co_await wait_for_copy(until);
    } else {
        while (states_.running() && states_.is(before) && clock_.now_mono() < until) {
            static_cast<void>(co_await stop_.wait(until - clock_.now_mono()));
        }
    }
    status_.next_try.reset();
}

asio::awaitable<void> Syncer::wait_for_copy(MonoTime until) {
    // Closing a second descriptor of an open journal would drop SQLite's locks.
    auto look = [this] { return store_.peek() == nullptr && options_.reopening.is_whole_copy(); };
    int looks = 0;
    while (states_.running() && looks < looks_at_whole_copy && clock_.now_mono() < until) {
        static_cast<void>(co_await stop_.wait(copy_look_period));
        const bool whole = co_await run_on(store_.executor(), look);
        looks = whole ? looks + 1 : 0;
    }
}

void Syncer::enter(SyncState state) {
    const bool routine = state == SyncState::sending || state == SyncState::idle;
    const bool was_routine =
        status_.state == SyncState::sending || status_.state == SyncState::idle;
    if (status_.state != state && !(routine && was_routine)) {
        spdlog::info("{}: {}", options_.file, name_of(state));
    }
    status_.state = state;
    if (state == SyncState::idle) {
        status_.depth = 0;
        status_.oldest_recorded_at.reset();
    }
    on_change_();
}

void Syncer::complain(SyncState state, const Error& failure) {
    status_.asked_at.reset();
    const std::string text = printable(failure.what());
    if (status_.state != state || status_.last_error != text) {
        const std::string hint =
            failure.hint().empty() ? "" : " (" + printable(failure.hint(), max_hint_bytes) + ")";
        spdlog::warn("{}: {}: {}{}", options_.file, name_of(state), text, hint);
    }
    status_.state = state;
    status_.last_error = text;
    status_.error_code = failure.code();
    status_.hint = failure.hint();
    status_.last_error_at = clock_.now_utc();
    on_change_();
}

/// Every journal has its own phase, so that a fleet started by one switch doesn't beat as one.
void Syncer::schedule_heartbeat(std::int64_t heartbeat_s) {
    const std::int64_t period =
        std::clamp(heartbeat_s, shortest_heartbeat_s, longest_heartbeat_s) * 1'000;
    const auto hash = static_cast<std::int64_t>(std::hash<std::string>{}(status_.journal_id) >> 1U);
    const auto now = clock_.now_mono();
    const std::int64_t since = (now.time_since_epoch().count() + hash % period) % period;
    heartbeat_at_ = now + std::chrono::milliseconds(outcome_unreported_ ? 0 : period - since);
    // Central shows the backlog of the last hello, so only one that reported none may stand long.
    quiet_until_ = status_.depth == 0 ? now + options_.idle_heartbeat : now;
    failing_since_.reset();
}

MonoTime Syncer::next_idle_hello() const {
    const bool busy = states_.is(LinkState::held) || outcome_unreported_ || order_running_;
    return busy ? heartbeat_at_ : std::max(heartbeat_at_, quiet_until_);
}

std::chrono::milliseconds Syncer::request_limit() const {
    return options_.request_deadline + max_transfer_time + disk_limit;
}

}  // namespace tapline::sync
