#include "agent/sync/syncer.hpp"

#include <algorithm>
#include <utility>

#include <boost/asio/experimental/awaitable_operators.hpp>

#include "agent/journal/file/lock_holder.hpp"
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
/// Who removes the -wal removes the -shm next. An agent that had opened the journal in between
/// would have an index of the -wal of its own, and write over what the tap pours.
constexpr std::chrono::milliseconds swap_pause = 500ms;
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

}  // namespace

Syncer::Syncer(SyncOptions options, Seams seams)
    : options_(std::move(options)),
      clock_(seams.clock),
      store_(seams.store),
      maintenance_(seams.maintenance),
      identity_(seams.identity),
      client_(seams.transport, options_.controller, options_.agent_version),
      progress_(seams.clock),
      upkeep_(options_.upkeep, seams.clock, seams.store, status_),
      rows_(seams.clock),
      stop_(seams.clock),
      backoff_(options_.backoff, options_.seed),
      storage_backoff_(storage_backoff, options_.seed + 1),
      on_change_([] {}),
      replaced_(context(), seams.transport) {
    status_.file = options_.file;
    status_.remote_revisions = options_.orders && options_.orders->accept;
    upkeep_.on_failure([this](const Error& failure) { health_.note_failure(failure); });
    upkeep_.on_room([this] { rows_.notify(); });
    upkeep_.on_counted([this] { on_change_(); });
}

asio::awaitable<void> Syncer::run() {
    using asio::experimental::awaitable_operators::operator&&;
    auto rounds = run_rounds();
    auto upkeep = upkeep_.run();
    auto checks = health_.run();
    auto replacements = replaced_.run();
    auto orders = orders_.run();
    auto all = std::move(rounds) && std::move(upkeep) && std::move(checks) &&
               std::move(replacements) && std::move(orders);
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
    replaced_.wake();
    orders_.interrupt();
    health_.interrupt();
    // Without a file nothing else wakes it, should the rounds end by an exception.
    if (!states_.has_file()) {
        upkeep_.stop();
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
    replaced_.wake();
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
    const bool ready = co_await ensure_open();
    if (!ready) {
        co_return;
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
    if (!states_.needs_hello() && !health_.is_damaged()) {
        co_await wait_for_rows();
    }
}

asio::awaitable<bool> Syncer::ensure_open() {
    if (states_.is(FileState::replaced)) {
        const bool kept = co_await replaced_.save_unsent(sender_.position().seq);
        if (!kept) {
            co_return false;
        }
        spdlog::warn(
            "{}: the journal file was replaced or overwritten; reopening it", options_.file
        );
        // While we hold the old -shm, SQLite gives it to a new journal as it is.
        co_await close_file();
        co_await pause(swap_pause);
    }
    // There is no pause in between, because only an open journal's pours survive its removal.
    if (health_.needs_reopen() && !health_.is_damaged()) {
        co_await close_file();
    }
    if (!states_.has_file()) {
        progress_.step("open", disk_limit);
        co_await open();
    }
    if (options_.first_pause.count() > 0) {
        const auto rest = std::exchange(options_.first_pause, {});
        upkeep_.expect_ack(false);
        co_await pause(rest);
        co_return false;
    }
    health_.throw_if_damaged();
    co_return true;
}

asio::awaitable<void> Syncer::recover(Error failure) {
    if (!states_.running()) {
        co_return;
    }
    std::optional<Error> remaining = co_await health_.repair(std::move(failure));
    if (!remaining) {
        co_return;
    }
    failure = std::move(*remaining);
    const ErrorKind kind = failure.kind();
    if (!states_.has_file() && failure.code() == "newer_revision") {
        co_await health_.downgrade(std::move(failure));
    } else if (!states_.has_file()) {
        co_await wait_for_file(std::move(failure));
    } else if (failure.code() == "journal_closed") {
        co_await orders_.stop();
        states_.on(SyncEvent::closed);
    } else if (failure.code() == "replaced") {
        states_.on(SyncEvent::swapped);
    } else if (kind == ErrorKind::storage_busy) {
        co_await pause(busy_pause);
    } else if (kind == ErrorKind::unreachable || kind == ErrorKind::protocol) {
        co_await wait_for_central(std::move(failure));
    } else {
        report_error(SyncState::storage_error, failure);
        co_await close_file();
        co_await pause(storage_backoff_.next());
    }
}

asio::awaitable<void> Syncer::wait_for_file(Error failure) {
    if (failure.kind() == ErrorKind::storage_full) {
        status_.room = Room::alarm;
    }
    report_error(state_without_journal(failure), failure);
    replaced_.open_failed(failure);
    co_await pause(options_.reopen_pause);
}

asio::awaitable<void> Syncer::wait_for_central(Error failure) {
    states_.on(SyncEvent::hello_needed);
    if (states_.is(FileState::replaced)) {
        status_.asked_at.reset();
        co_return;  // the new file is opened first
    }
    co_await health_.check_card_if_due();
    // A card that takes no pours is the worse of the two.
    if (!health_.is_read_only()) {
        report_error(SyncState::away, failure);
    }
    upkeep_.expect_ack(false);
    co_await sender_.persist();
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
    co_await orders_.stop();
    states_.on(SyncEvent::closed);
    sender_.reset(sender_.position());
    upkeep_.closed();
    co_await store_.close();
}

asio::awaitable<void> Syncer::open() {
    co_await replaced_.before_open();
    co_await store_.open();
    auto work = [clock = upkeep_.clock_source()](journal::Journal& journal) {
        journal.watch_clock(clock);
        return Opened{journal.identity(), journal.needs_check(), journal.left_wal_mode()};
    };
    const Opened opened = co_await store_.with(work);
    const journal::Identity& identity = opened.identity;
    // What somebody put there may be two files in one: a -wal of another copy beside it.
    const bool put_there = states_.is(FileState::suspect);
    states_.on(identity.salvaged ? SyncEvent::opened_salvaged : SyncEvent::opened);
    health_.opened(opened.needs_check || put_there);
    // A backup that was put back isn't in WAL mode either.
    status_.left_wal_mode = opened.left_wal_mode && !put_there && !replaced_.was_missing();
    if (status_.left_wal_mode) {
        spdlog::error("{}: {} ({})", options_.file, left_wal_text, problem_remedy("journal_mode"));
    }
    replaced_.opened();
    sender_.reset({identity.acked_through, identity.acked_hash});
    prunable_through_ = identity.prunable_through;
    sender_.set_target(identity.journal_id, identity.epoch);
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
    co_await orders_.start();
}

asio::awaitable<void> Syncer::leave() {
    // The file may have been removed a moment ago.
    if (states_.has_file() && !states_.is(RunState::left)) {
        states_.on(SyncEvent::leaving);
        static_cast<void>(co_await replaced_.save_unsent(sender_.position().seq));
    }
}

/// The last act before the process ends: nothing may be left for the writer's own checkpoint.
asio::awaitable<void> Syncer::close() {
    co_await leave();
    co_await orders_.stop();
    progress_.step("close", disk_limit);
    try {
        co_await sender_.persist();
        const auto running = upkeep_.running();
        auto work = [running](journal::Journal& journal) {
            journal.note_running(running);
            return journal.checkpoint();
        };
        static_cast<void>(co_await store_.with(work));
    } catch (const Error& failure) {
        // Beside a busy tap the next start does it.
        if (failure.kind() != ErrorKind::storage_busy) {
            report_error(SyncState::storage_error, failure);
        }
    }
}

asio::awaitable<void> Syncer::wait_for_rows() {
    co_await health_.check_card_if_due();
    const auto now = clock_.now_mono();
    const MonoTime hello_at = next_idle_hello();
    if (now >= hello_at) {
        states_.on(SyncEvent::hello_needed);
        co_return;
    }
    if (states_.running() && states_.is(FileState::open)) {
        // Acks that don't fit on the disk are a matter for the technician, though all is sent.
        const bool trouble = sender_.has_pending_writes() || health_.is_read_only();
        const SyncState rest = trouble ? SyncState::storage_error : SyncState::idle;
        enter(states_.is(LinkState::held) ? SyncState::held : rest);
    }
    auto limit = std::chrono::milliseconds(std::min(hello_at, health_.next_card_check()) - now);
    if (sender_.has_pending_writes()) {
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
    if (replaced_.awaits_copy()) {
        co_await replaced_.wait_for_copy(until, stop_);
    } else {
        while (states_.running() && states_.is(before) && !health_.needs_reopen() &&
               clock_.now_mono() < until) {
            static_cast<void>(co_await stop_.wait(until - clock_.now_mono()));
        }
    }
    status_.next_try.reset();
}

void Syncer::request_hello() {
    heartbeat_at_ = clock_.now_mono();
    rows_.notify();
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

void Syncer::report_error(SyncState state, const Error& failure) {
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
    heartbeat_at_ =
        now + std::chrono::milliseconds(orders_.has_unreported_outcome() ? 0 : period - since);
    // Central shows the backlog of the last hello, so only one that reported none may stand long.
    quiet_until_ = status_.depth == 0 ? now + options_.idle_heartbeat : now;
    failing_since_.reset();
}

MonoTime Syncer::next_idle_hello() const {
    const bool busy = states_.is(LinkState::held) || orders_.is_busy();
    return busy ? heartbeat_at_ : std::max(heartbeat_at_, quiet_until_);
}

std::chrono::milliseconds Syncer::request_limit() const {
    return options_.request_deadline + max_transfer_time + disk_limit;
}

}  // namespace tapline::sync
