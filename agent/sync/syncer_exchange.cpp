// The part of the syncer that sends batches and does what central answers.
#include <algorithm>

#include <boost/asio/experimental/awaitable_operators.hpp>
#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include "agent/sync/quarantine_count.hpp"
#include "agent/sync/syncer.hpp"
#include "common/log.hpp"
#include "common/problem_catalog.hpp"
#include "common/spdlog.hpp"
#include "common/system/test_hook.hpp"

namespace asio = boost::asio;
using namespace std::chrono_literals;

namespace tapline::sync {

namespace {

constexpr std::chrono::milliseconds longest_sample_age = 1s;
constexpr int patient_resyncs = 1;
constexpr int patient_repairs = 2;
/// Central may say when to ask again, but not that it be asked all the time.
constexpr std::chrono::milliseconds shortest_wait = 1s;
/// Statuses are for the writer only; a list longer than this is not worth the memory.
constexpr std::size_t max_quarantined_marks = 5'000;
/// Of acks that wait for space on the disk.
constexpr std::size_t max_unwritten_evidence = 2'000;

void add_evidence(journal::AckRecord& record, Seq seq, const std::string& bytes) {
    if (!bytes.empty() && record.evidence.size() < max_unwritten_evidence) {
        record.evidence.push_back({seq, bytes});
    }
}

bool is_timeout(const wire::Problem& problem) {
    return problem.status == 408 || problem.status == 504;
}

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
    if (std::exchange(announced_hold_, on_hold) != on_hold && options_.hold_changed) {
        asio::post(store_.executor(), [tell = options_.hold_changed, on_hold] { tell(on_hold); });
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
    using asio::experimental::awaitable_operators::operator&&;
    while (states_.may_send() && !health_.is_damaged()) {
        // An older central corrects an unsynchronised clock by the sample in the batch. One
        // from before an outage would move its pours by the outage's length.
        if (ready_ && clock_.now_mono() - ready_->read_at > longest_sample_age) {
            ready_.reset();
        }
        const auto before = upkeep_.custody().glance(clock_.now_mono());
        bool has_all_rows = false;
        if (!ready_ || ready_->rows > batch_size_.rows()) {
            ready_ = co_await read_after(position_);
            if (!ready_) {
                upkeep_.custody().nothing_left(before);
                break;
            }
            has_all_rows = !ready_->more;
        }
        status_.asked_at = clock_.now_utc();
        enter(SyncState::sending);
        progress_.step("batch", request_limit());
        std::optional<Position> next;
        if (ready_->more) {
            next = Position{ready_->last_seq, ready_->hash};
        }
        auto sending = send(*ready_);
        auto preparing = prepare(next);
        auto both = std::move(sending) && std::move(preparing);
        std::tuple<Answered, Prepared> done = co_await std::move(both);
        status_.asked_at.reset();
        Answered& answered = std::get<0>(done);
        Prepared& prepared = std::get<1>(done);
        const bool acked = answered.answer && std::holds_alternative<wire::Ack>(*answered.answer);
        if (acked) {
            accept(*ready_, std::get<wire::Ack>(*answered.answer));
            ready_ = std::move(prepared.ahead);
        } else if (answered.answer) {
            co_await obey(std::get<wire::Problem>(std::move(*answered.answer)));
        }
        // Hellos go on during a backlog or refused batches. They bring revision orders, and central
        // tells two live copies by them.
        if (answered.answer && clock_.now_mono() >= heartbeat_at_) {
            states_.on(SyncEvent::hello_needed);
        }
        if (answered.failure) {
            throw Error(*answered.failure);
        }
        if (prepared.failure) {
            throw Error(*prepared.failure);
        }
        // Every later commit wakes this loop, so another read would find nothing.
        if (acked && has_all_rows &&
            upkeep_.custody().glance(before.at).arrivals == before.arrivals) {
            upkeep_.custody().nothing_left(before);
            break;
        }
    }
    co_await write_down();
}

asio::awaitable<std::optional<Syncer::Parcel>> Syncer::read_after(Position position) {
    journal::BatchLimits limits = limits_;
    limits.rows = std::min(limits.rows, batch_size_.rows());
    const wire::ClockSample now{
        clock_.now_utc().time_since_epoch().count(), options_.upkeep.boot.id()};
    const auto read_at = clock_.now_mono();
    auto work = [position, limits, now, read_at](journal::Journal& journal
                ) -> std::optional<Parcel> {
        auto batch = journal.next_batch(position.seq, position.hash, limits);
        if (!batch) {
            return std::nullopt;
        }
        batch->clock = now;
        Parcel parcel;
        parcel.first_seq = batch->first_seq;
        parcel.last_seq = batch->last_seq;
        parcel.hash = batch->hash;
        parcel.rows = static_cast<std::int64_t>(batch->rows.size());
        parcel.read_at = read_at;
        parcel.body = wire::encode(*batch);
        parcel.more = parcel.last_seq < journal.max_seq();
        return parcel;
    };
    co_return co_await store_.with(work);
}

// send and prepare run side by side; each keeps its failure, so that neither cancels the other.
asio::awaitable<Syncer::Answered> Syncer::send(Parcel parcel) {
    Answered answered;
    const MonoTime sent_at = clock_.now_mono();
    try {
        test_stop_at("send");
        answered.answer =
            co_await client_.pours(target_, std::move(parcel.body), options_.request_deadline);
        test_stop_at("sent");
    } catch (const Error& failure) {
        answered.failure = failure;
    }
    const auto* problem = answered.answer ? std::get_if<wire::Problem>(&*answered.answer) : nullptr;
    if (answered.failure || (problem != nullptr && is_timeout(*problem))) {
        batch_size_.lost(parcel.rows);
    } else if (problem == nullptr) {
        batch_size_.acked(parcel.rows, clock_.now_mono() - sent_at);
    }
    co_return answered;
}

asio::awaitable<Syncer::Prepared> Syncer::prepare(std::optional<Position> next) {
    Prepared prepared;
    try {
        co_await write_down();
        if (next) {
            prepared.ahead = co_await read_after(*next);
        }
    } catch (const Error& failure) {
        prepared.failure = failure;
    }
    co_return prepared;
}

asio::awaitable<void> Syncer::write_down() {
    if (unmoved_) {
        co_await write_move();
    }
    if (!unwritten_ || unmoved_) {
        co_return;
    }
    progress_.step("write an ack down", request_limit());
    auto work = [record = *unwritten_](journal::Journal& journal) {
        test_stop_at("mark");
        test_slow_at("mark");
        journal.record_ack(record);
        test_stop_at("marked");
    };
    try {
        co_await store_.with(std::move(work));
    } catch (const Error& failure) {
        if (failure.kind() != ErrorKind::storage_full) {
            throw;
        }
        // Pours that can still be read are sent on; the ack waits for room on the disk.
        report_error(SyncState::storage_error, failure);
        upkeep_.found_full();
        co_return;
    }
    unwritten_.reset();
    storage_backoff_.worked();
    upkeep_.wrote();
}

void Syncer::accept(const Parcel& sent, const wire::Ack& ack) {
    if (ack.acked_through < sent.last_seq) {
        throw Error(
            ErrorKind::protocol,
            "bad_ack",
            fmt::format(
                "central acknowledged pours only up to {}, but the batch ends at {}",
                ack.acked_through,
                sent.last_seq
            ),
            "upgrade tapline-central"
        );
    }
    count_quarantine(status_, ack);
    journal::AckRecord record = unwritten_.value_or(journal::AckRecord{});
    if (!unwritten_) {
        record.first_seq = sent.first_seq;
    }
    record.acked_through = sent.last_seq;
    record.hash = sent.hash;
    record.prunable_through = ack.prunable_through;
    prunable_through_ = ack.prunable_through;
    status_.newest_quarantined.clear();
    for (const auto& row : ack.quarantined) {
        if (row.seq == sent.last_seq) {
            status_.newest_quarantined = printable(row.code, 64);
        }
        const bool ours = row.seq >= sent.first_seq && row.seq <= sent.last_seq;
        if (ours && record.quarantined.size() < max_quarantined_marks) {
            record.quarantined.push_back(row.seq);
            spdlog::warn(
                "{}: pour {} is in quarantine: {}", options_.file, row.seq, printable(row.code)
            );
        }
    }
    for (const auto& charge : ack.evidence) {
        if (charge.seq >= sent.first_seq && charge.seq <= sent.last_seq) {
            add_evidence(record, charge.seq, charge.bytes);
        }
    }
    add_released(record, ack.released);
    unwritten_ = std::move(record);
    position_ = Position{sent.last_seq, sent.hash};
    limits_.rows = std::min(limits_.rows * 2, limits_of_central_.rows);
    limits_.bytes = std::min(limits_.bytes * 2, limits_of_central_.bytes);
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

void Syncer::add_released(journal::AckRecord& record, const std::vector<wire::Released>& released) {
    for (const auto& item : released) {
        if (item.seq == status_.acked_through) {
            status_.newest_quarantined.clear();
        }
        if (record.released.empty() || record.released.back().id < item.id) {
            record.released.push_back(item);
            // Beyond the cursor, the seq may be that of another copy's pour.
            if (item.seq <= record.acked_through) {
                add_evidence(record, item.seq, item.evidence);
            }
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
    if (++repairs_ > patient_repairs) {
        repairs_ = 0;
    } else {
        std::optional<wire::Problem> refused = co_await repair(std::move(reason));
        if (!refused) {
            co_return;
        }
        // An older central doesn't know the call.
        if (refused->status != 404) {
            co_await follow_advice(std::move(*refused), SyncState::fork);
            co_return;
        }
    }
    states_.on(SyncEvent::hello_needed);
    co_await back_off(SyncState::fork, std::move(finding), options_.slow_poll);
}

asio::awaitable<void> Syncer::follow_advice(wire::Problem problem, SyncState waiting) {
    const std::chrono::milliseconds floor = problem.retry_after.value_or(0s);
    const Step step = advise(problem);
    const bool renew = problem.action == "renew" && problem.code != "not_tapline";
    if (renew && options_.renewal_wanted) {
        options_.renewal_wanted();
    }
    if (step == Step::split && split()) {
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
            ready_.reset();
            if (++resyncs_ <= patient_resyncs) {
                co_await write_down();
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
    co_await write_down();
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

/// Halves the batch; false when it can't become smaller.
bool Syncer::split() {
    const bool smallest = limits_.rows == 1 && limits_.bytes == fewest_bytes;
    if (smallest || !ready_) {
        return false;
    }
    limits_.rows = std::max<std::int64_t>(1, std::min(limits_.rows, ready_->rows) / 2);
    limits_.bytes = std::max(fewest_bytes, limits_.bytes / 2);
    ready_.reset();
    return true;
}

}  // namespace tapline::sync
