// The part of the syncer that says hello and agrees with central on the cursor. When the two
// have different histories it asks for a new epoch (docs/reference/forks.md).
#include <algorithm>

#include <fmt/format.h>

#include "agent/sync/hello_of.hpp"
#include "agent/sync/syncer.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/system/test_hook.hpp"

namespace asio = boost::asio;

namespace tapline::sync {

namespace {

/// A batch on the wire, and the acks that weren't written down before a kill.
constexpr Seq most_unheard = 4 * static_cast<Seq>(wire::max_batch_rows);

constexpr std::int64_t points_to_send = 200;

Error fork_finding(const char* code, const std::string& what) {
    return {ErrorKind::data, code, what, "keep the journal and call the operator"};
}

}  // namespace

asio::awaitable<wire::Hello> Syncer::compose_hello() {
    const Position position = sender_.position();
    auto work = [position, epoch = status_.epoch](journal::Journal& journal) {
        // A file that has just been restored doesn't have the epoch of the position in memory.
        const journal::Identity identity = journal.identity();
        return identity.epoch == epoch
                   ? hello_of(journal, position.seq, position.hash)
                   : hello_of(journal, identity.acked_through, identity.acked_hash);
    };
    // The outcome is read first, so that `applied` never goes with the head from before.
    auto outcome = status_.revision_order;
    orders_.mark_outcome_reported();
    wire::Hello hello = co_await store_.with(work);
    hello.user_revisions->outcome = std::move(outcome);
    hello.user_revisions->accepts_remote = status_.remote_revisions;
    orders_.set_reported_head(hello.user_revisions->head);
    hello.agent_version = options_.agent_version;
    hello.controller = options_.controller;
    hello.fingerprint = options_.fingerprint;
    hello.capabilities.emplace_back(wire::new_journal_capability);
    hello.heartbeat_s = options_.idle_heartbeat.count();
    hello.last_hello_number = hello.journal_id == numbered_journal_id_ ? last_hello_number_ : 0;
    if (identity_ != nullptr) {
        hello.trust = identity_->trust_report();
    }
    hello.clock.utc_ms = clock_.now_utc().time_since_epoch().count();
    hello.clock.boot_id = options_.upkeep.boot.id();
    co_return hello;
}

asio::awaitable<void> Syncer::greet() {
    progress_.step("hello", request_limit());
    wire::Hello hello = co_await compose_hello();
    status_.max_seq = hello.max_seq;
    status_.depth = hello.depth;
    status_.free_bytes = hello.free_bytes.value_or(0);
    status_.asked_at = clock_.now_utc();
    on_change_();
    const MonoTime sent_at = clock_.now_mono();
    const std::string journal_id = hello.journal_id;
    auto answer = co_await client_.hello(std::move(hello), options_.request_deadline);
    status_.asked_at.reset();
    if (!answer) {
        wire::Problem& problem = answer.error();
        if (!problem.central_revision.empty()) {
            auto heeding = heed(problem.central_revision, problem.journal_minimum, std::nullopt);
            co_await std::move(heeding);
        }
        if (!states_.has_file()) {
            co_return;  // it was raised: as what it is now it may be served
        }
        if (problem.new_journal) {
            co_await take_new_id(std::move(problem));
        } else {
            co_await obey(std::move(problem));
        }
        co_return;
    }
    numbered_journal_id_ = journal_id;
    last_hello_number_ = answer->hello_number;
    const std::int64_t central_ms = answer->server_utc_ms;
    if (const auto measured = journal::measure_clock(sent_at, clock_.now_mono(), central_ms)) {
        co_await upkeep_.clock_measured(*measured);
    }
    if (identity_ != nullptr) {
        identity_->update_trust(answer->trust.value_or(wire::TrustUpdate{}));
    }
    if (states_.is(LinkState::epoch_due)) {
        // Its rows may differ from what central got, and numbers may be missing:
        // docs/reference/salvage.md.
        Error finding =
            fork_finding("salvaged", "this journal was salvaged and continues in a new epoch");
        co_await resolve_fork("salvage", std::move(finding));
        co_return;
    }
    co_await take_cursor(std::move(*answer));
}

asio::awaitable<void> Syncer::take_cursor(wire::HelloReply reply) {
    progress_.step("agree on the cursor", disk_limit);
    const Seq cursor = reply.cursor;
    auto work = [cursor](journal::Journal& journal) {
        return cursor == 0 ? std::optional<RowHash>(RowHash{}) : journal.hash_at(cursor);
    };
    const std::optional<RowHash> ours = co_await store_.with(work);
    if (!ours || *ours != reply.hash_at_cursor) {
        const std::string reason = ours ? "the row hashes at that pour differ"
                                        : fmt::format(
                                              "the journal lacks that pour: it was pruned, or the "
                                              "journal ends earlier (at {})",
                                              status_.max_seq
                                          );
        Error finding = fork_finding(
            "fork",
            fmt::format("central has settled this journal through pour {}, but {}", cursor, reason)
        );
        co_await resolve_fork("fork", std::move(finding));
        co_return;
    }
    sender_.set_central_limits(reply.batch_rows, reply.batch_bytes);
    const Seq acked = sender_.position().seq;
    // Answers were lost, maybe with the process: sending the same pours again also brings back what
    // became of each, which the cursor alone doesn't tell.
    const bool answers_lost = cursor > acked && cursor - acked <= most_unheard && resyncs_ == 0;
    if (cursor != acked && !answers_lost) {
        spdlog::info("{}: cursor {} -> {}, as reported by central", options_.file, acked, cursor);
        status_.acked_through = cursor;
        auto moving = sender_.move_cursor(Position{cursor, *ours});
        co_await std::move(moving);
    }
    sender_.add_released(reply.released, reply.prunable_through);
    note_released(reply.released);
    if (identity_ != nullptr) {
        identity_->set_central_time(reply.server_utc_ms);
    }
    co_await note_prunable(reply.prunable_through);
    repairs_ = 0;
    status_.last_error.clear();
    status_.hint.clear();
    status_.error_code.clear();
    status_.pending_approval = reply.pending_approval;
    status_.quarantine_waiting = reply.quarantine_waiting;
    status_.quarantine_code = printable(reply.quarantine_code, 64);
    schedule_heartbeat(reply.directives.heartbeat_s);
    if (reply.directives.return_s) {
        backoff_.return_within(std::chrono::seconds(*reply.directives.return_s));
    }
    take_directives(reply.directives);
    auto heeding = heed(
        std::move(reply.central_revision),
        std::move(reply.journal_minimum),
        std::move(reply.user_revisions)
    );
    co_await std::move(heeding);
}

/// An idle journal hears of a verified backup by hello only.
asio::awaitable<void> Syncer::note_prunable(Seq through) {
    const Seq allowed = std::min(through, sender_.position().seq);
    if (allowed == prunable_through_) {
        co_return;
    }
    auto work = [allowed](journal::Journal& journal) { journal.note_prunable(allowed); };
    try {
        co_await store_.with(work);
        upkeep_.wrote();
        prunable_through_ = allowed;
    } catch (const Error& failure) {
        // Nothing hangs on it: pruning waits, and the next hello says it again.
        if (failure.kind() != ErrorKind::storage_full &&
            failure.kind() != ErrorKind::storage_busy) {
            throw;
        }
    }
}

asio::awaitable<wire::EpochRequest> Syncer::compose_epoch_request() {
    const Position position = sender_.position();
    auto work = [position](journal::Journal& journal) {
        const journal::Identity identity = journal.identity();
        const journal::Counts counts = journal.counts();
        wire::EpochRequest request;
        request.epoch = identity.epoch;
        request.acked_before = std::min(identity.acked_before, counts.max_seq);
        request.points = journal.chain_points(points_to_send);
        request.max_seq = counts.max_seq;
        // A file that lost its newest rows can't go on from a pour that it hasn't got.
        if (position.seq <= counts.max_seq) {
            request.last_common_seq = position.seq;
            request.hash = position.hash;
        }
        request.depth = counts.depth;
        return request;
    };
    wire::EpochRequest request = co_await store_.with(work);
    request.fingerprint = options_.fingerprint;
    request.clock.utc_ms = clock_.now_utc().time_since_epoch().count();
    request.clock.boot_id = options_.upkeep.boot.id();
    co_return request;
}

asio::awaitable<std::optional<wire::Problem>> Syncer::repair(std::string reason) {
    // What central has acked belongs to the old epoch.
    co_await sender_.persist();
    progress_.step("epoch", request_limit());
    wire::EpochRequest request = co_await compose_epoch_request();
    request.reason = std::move(reason);
    std::string journal_id = status_.journal_id;
    auto answer = co_await client_.epoch(
        std::move(journal_id), std::move(request), options_.request_deadline
    );
    if (!answer) {
        co_return std::move(answer.error());
    }
    co_await take_epoch(*answer);
    co_return std::nullopt;
}

asio::awaitable<void> Syncer::take_epoch(wire::EpochGrant grant) {
    test_stop_at("epoch.answered");
    auto work = [grant](journal::Journal& journal) {
        const auto ours =
            grant.cursor == 0 ? std::optional<RowHash>(RowHash{}) : journal.hash_at(grant.cursor);
        const bool same = ours && *ours == grant.hash;
        if (same) {
            journal.start_epoch(grant);
        }
        return same;
    };
    const bool same = co_await store_.with(work);
    if (!same) {
        throw Error(
            ErrorKind::protocol,
            "bad_grant",
            fmt::format(
                "central granted epoch {} from pour {}, but this journal's history up to that pour "
                "differs from central's",
                grant.epoch,
                grant.cursor
            ),
            "keep the journal and call the operator"
        );
    }
    test_stop_at("epoch.written");
    spdlog::warn(
        "{}: epoch {} -> {}: pours up to {} are already at central, later ones are sent again",
        options_.file,
        status_.epoch,
        grant.epoch,
        grant.cursor
    );
    sender_.reset({grant.cursor, grant.hash});
    prunable_through_ = std::min(grant.prunable_through, grant.cursor);
    sender_.set_target(status_.journal_id, grant.epoch);
    status_.epoch = grant.epoch;
    status_.acked_through = grant.cursor;
    states_.on(SyncEvent::epoch_begun);
    upkeep_.wrote();
}

asio::awaitable<void> Syncer::take_new_id(wire::Problem refusal) {
    // A central that refuses the new id too must not make the agent write in a loop.
    if (repairs_ > 1) {
        repairs_ = 0;
        co_await obey(std::move(refusal));
        co_return;
    }
    co_await sender_.persist();
    progress_.step("take a new id", disk_limit);
    test_stop_at("new_id.answered");
    const wire::NewJournal granted = *refusal.new_journal;
    co_await store_.with([granted](journal::Journal& journal) { journal.change_id(granted); });
    test_stop_at("new_id.written");
    ++repairs_;
    spdlog::info(
        "{}: this is a copy of another controller's journal {}; it continues as journal {}",
        options_.file,
        status_.journal_id,
        granted.journal_id
    );
    sender_.set_target(granted.journal_id, granted.epoch);
    status_.journal_id = granted.journal_id;
    status_.epoch = granted.epoch;
    upkeep_.wrote();
}

asio::awaitable<void> Syncer::heed(
    std::string central, std::string minimum, std::optional<wire::UserRevisionDirectives> user
) {
    auto taking = orders_.take_order(user ? user->order : std::nullopt);
    co_await std::move(taking);
    auto work = [this, central, minimum, user](journal::Journal& journal) {
        // Both this and a migration go by the path, whose directory may be gone.
        const bool at_its_path = !journal.is_displaced();
        if (at_its_path) {
            maintenance_.remember_central(central, minimum, user);
        }
        return at_its_path;
    };
    const bool in_place = co_await store_.with(work);
    const bool may_try = in_place && health_.may_migrate();
    std::string target = maintenance_.upgrade_target(status_.revision, central);
    if (target.empty() || !may_try || !states_.running()) {
        co_return;
    }
    co_await sender_.persist();
    co_await health_.upgrade(std::move(target));
}

}  // namespace tapline::sync
