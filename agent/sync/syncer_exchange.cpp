// The part of the syncer that sends batches and does what central answers.
#include <algorithm>

#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include "agent/sync/quarantine_count.hpp"
#include "agent/sync/syncer.hpp"
#include "common/log.hpp"
#include "common/problem_catalog.hpp"

namespace asio = boost::asio;
using namespace std::chrono_literals;

namespace tapline::sync {

namespace {

constexpr int patient_resyncs = 1;
constexpr int patient_repairs = 2;
/// Central may say when to ask again, but not that it be asked all the time.
constexpr std::chrono::milliseconds shortest_wait = 1s;

Error error_of(const wire::Problem& problem) {
    if (advise(problem) == Step::upgrade && !problem.title.empty() && !problem.detail.empty()) {
        // What to install is central's to say; it is what the technician reads.
        return Error(
            ErrorKind::unreachable,
            problem.code,
            fmt::format("central answered {} {}: {}", problem.status, problem.code, problem.title),
            printable(problem.detail)
        );
    }
    const std::string& text = problem.detail.empty() ? problem.title : problem.detail;
    std::string hint;
    if (problem.code == "not_tapline" || problem.code == "not_yours" || problem.code == "revoked") {
        hint = problem_remedy(problem.code);
    }
    return Error(
        ErrorKind::unreachable,
        problem.code,
        fmt::format("central answered {} {}: {}", problem.status, problem.code, text),
        hint
    );
}

}  // namespace

void Syncer::announce_hold(bool on_hold) {
    if (std::exchange(announced_hold_, on_hold) != on_hold) {
        asio::post(store_.executor(), [this, on_hold] { maintenance_.set_hold(on_hold); });
    }
}

void Syncer::take_directives(const wire::Directives& directives) {
    announce_hold(directives.hold);
    states_.on(directives.hold ? SyncEvent::told_to_hold : SyncEvent::told_to_send);
    status_.hold_reason = printable(directives.hold_reason);
    upkeep_.expect_ack(!directives.hold);
    if (directives.hold) {
        enter(SyncState::held);
    }
}

asio::awaitable<void> Syncer::drain() {
    while (states_.may_send() && !health_.is_damaged()) {
        const auto before = upkeep_.custody().glance(clock_.now_mono());
        const BatchSender::Read read = co_await sender_.read_batch();
        if (read == BatchSender::Read::nothing) {
            upkeep_.custody().nothing_left(before);
            break;
        }
        status_.asked_at = clock_.now_utc();
        enter(SyncState::sending);
        progress_.step("batch", request_limit());
        BatchSender::Result sent = co_await sender_.send_batch();
        status_.asked_at.reset();
        const bool acked = sent.answer && sent.answer->has_value();
        if (acked) {
            accept(sent, sent.answer->value());
        } else if (sent.answer) {
            co_await obey(std::move(sent.answer->error()));
        }
        // Hellos go on during a backlog or refused batches. They bring revision orders, and central
        // tells two live copies by them.
        if (sent.answer && clock_.now_mono() >= heartbeat_at_) {
            states_.on(SyncEvent::hello_needed);
        }
        if (sent.failure) {
            throw Error(*sent.failure);
        }
        // Every later commit wakes this loop, so another read would find nothing.
        if (acked && read == BatchSender::Read::all_rows &&
            upkeep_.custody().glance(before.at).arrivals == before.arrivals) {
            upkeep_.custody().nothing_left(before);
            break;
        }
    }
    co_await sender_.persist();
}

void Syncer::write_began() {
    progress_.step("write an ack down", request_limit());
}

void Syncer::write_succeeded() {
    storage_backoff_.worked();
    upkeep_.wrote();
}

void Syncer::write_found_disk_full(const Error& failure) {
    report_error(SyncState::storage_error, failure);
    upkeep_.found_full();
}

void Syncer::accept(const BatchSender::Result& sent, const wire::Ack& ack) {
    count_quarantine(status_, ack);
    prunable_through_ = ack.prunable_through;
    status_.newest_quarantined.clear();
    for (const auto& row : ack.quarantined) {
        if (row.seq == sent.last_seq) {
            status_.newest_quarantined = printable(row.code, 64);
        }
    }
    note_released(ack.released);
    resyncs_ = 0;
    backoff_.worked();
    failing_since_.reset();
    status_.acked_through = sent.last_seq;
    status_.depth = std::max<std::int64_t>(0, status_.depth - sent.rows);
    status_.acked_pours += sent.rows;
    status_.quarantined_pours += static_cast<std::int64_t>(ack.quarantined.size());
    status_.last_ack = clock_.now_utc();
    take_directives(ack.directives);
}

void Syncer::note_released(const std::vector<wire::Released>& released) {
    for (const auto& item : released) {
        if (item.seq == status_.acked_through) {
            status_.newest_quarantined.clear();
        }
    }
}

asio::awaitable<void> Syncer::obey(wire::Problem problem) {
    if (advise(problem) != Step::fork) {
        co_await follow_advice(std::move(problem), SyncState::waiting);
        co_return;
    }
    // An epoch that central doesn't know was granted after its backup.
    const std::string_view known = problem.code == "unknown_epoch" ? "restored" : "fork";
    std::string reason(states_.is(LinkState::epoch_due) ? "salvage" : known);
    co_await resolve_fork(std::move(reason), error_of(problem));
}

asio::awaitable<void> Syncer::resolve_fork(std::string reason, Error finding) {
    if (++repairs_ <= patient_repairs) {
        std::optional<wire::Problem> refused = co_await repair(std::move(reason));
        if (refused) {
            co_await follow_advice(std::move(*refused), SyncState::fork);
        }
        co_return;
    }
    repairs_ = 0;
    states_.on(SyncEvent::hello_needed);
    co_await back_off(SyncState::fork, std::move(finding), options_.slow_poll);
}

asio::awaitable<void> Syncer::follow_advice(wire::Problem problem, SyncState waiting) {
    const std::chrono::milliseconds floor = problem.retry_after.value_or(0s);
    const Step step = advise(problem);
    const bool renew = problem.action == "renew" && problem.code != "not_tapline";
    if (renew && identity_ != nullptr) {
        identity_->request_renewal();
    }
    if (step == Step::split && sender_.halve_batch()) {
        co_return;
    }
    std::chrono::milliseconds rest{};
    SyncState state = SyncState::away;
    // "retry" says that nothing was done: the same request again, without a new hello.
    if (step != Step::retry) {
        states_.on(SyncEvent::hello_needed);
    }
    switch (step) {
        case Step::retry:
            rest = backoff_.next(floor);
            break;
        case Step::hold:
            announce_hold(problem.code != "pending");
            state = SyncState::held;
            rest = backoff_.next(floor);
            break;
        case Step::resync:
            sender_.drop_batch();
            if (++resyncs_ <= patient_resyncs) {
                co_await sender_.persist();
                co_return;
            }
            state = SyncState::waiting;
            rest = backoff_.next(floor);
            break;
        case Step::split:
            state = SyncState::waiting;
            rest = options_.slow_poll;
            break;
        case Step::fork:
            state = SyncState::fork;
            rest = options_.slow_poll;
            break;
        case Step::upgrade:
            state = SyncState::upgrade;
            rest = options_.slow_poll;
            break;
        case Step::wait:
            state = waiting;
            // A renewal is a matter of seconds, and of nobody's but the two programs.
            rest = renew ? backoff_.next(floor) : options_.slow_poll;
            if (!renew && problem.retry_after) {
                rest = std::max(shortest_wait, floor);
            }
            break;
    }
    co_await back_off(state, error_of(problem), rest);
}

asio::awaitable<void> Syncer::back_off(SyncState state, Error why, std::chrono::milliseconds rest) {
    report_error(state, why);
    upkeep_.expect_ack(false);
    co_await sender_.persist();
    if (states_.is(FileState::replaced)) {
        co_return;
    }
    // An operator may take days. In the other states, central says when to come back.
    if (options_.idle_heartbeat > 0s && state != SyncState::away && state != SyncState::held) {
        co_await pause_before_retry(rest, RetryCost::low);
    } else {
        failing_since_.reset();
        co_await pause(rest);
    }
}

}  // namespace tapline::sync
