#include "central/ingest/rollout/orders.hpp"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/rollout/decide.hpp"
#include "central/ingest/rollout/store.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::rollout {

namespace {

constexpr std::size_t max_reported_name_bytes = 100;
constexpr std::size_t max_reported_message_bytes = 1'000;
constexpr std::int64_t shortest_heartbeat_s = 5;

// An earlier report must not stand for a journal whose agent no longer sends one.
constexpr pg::Statement void_report{"rollout_no_report", R"sql(
UPDATE tapline.journal_report SET supported = false, attempt_state = NULL, reported_at = now() WHERE journal_id = $1 AND epoch = $2
)sql"};

// $7 is the attempt that the agent reports. Returns a ReportAnswer.
constexpr pg::Statement record_report{"rollout_report", R"sql(
WITH report AS (
    INSERT INTO tapline.journal_report (journal_id, epoch, head, chain_digest, oldest_unacked, accepts_remote)
    SELECT journal_id, epoch, $3::text, $4::text, $5::text, $6::boolean
    FROM tapline.cursor WHERE journal_id = $1 AND epoch = $2
    ON CONFLICT (journal_id, epoch) DO UPDATE
    SET supported = true, head = $3, chain_digest = $4, oldest_unacked = $5, accepts_remote = $6, reported_at = now()
    RETURNING attempt, attempt_state,
        coalesce((SELECT u.ordinal FROM tapline.user_revision u WHERE u.revision = $3), 0) AS ordinal
), minimum AS (
    SELECT u.revision, u.ordinal FROM tapline.user_revision u JOIN tapline.user_journal_minimum USING (revision)
    ORDER BY u.ordinal DESC LIMIT 1
), app_revision AS (
    SELECT unnest(tapline.app_heads()) AS id
    UNION SELECT u.requires_central FROM tapline.user_revision u
    WHERE u.requires_central <> '' AND ((SELECT tapline.app_heads()) <@ u.earlier_heads) IS NOT TRUE
    UNION (SELECT l.revision_id FROM tapline.revision_log l WHERE l.lineage = 'app' AND l.outcome = 'done'
        GROUP BY l.revision_id HAVING max(l.log_id) FILTER (WHERE l.action = 'upgrade') = max(l.log_id)
        ORDER BY max(l.log_id) DESC LIMIT 20)
)
SELECT CASE WHEN c.status <> 'retired' THEN m.revision END,
    (SELECT string_agg(id, E'\n' ORDER BY id) FROM app_revision),
    (r.attempt_state IN ('running', 'waiting') OR r.attempt_state IS NULL AND r.attempt = $7::bigint
        OR $6 AND (r.ordinal < m.ordinal OR EXISTS (
            SELECT FROM tapline.rollout o LEFT JOIN tapline.user_revision t ON t.revision = o.target
            WHERE o.ended_at IS NULL AND o.paused_at IS NULL AND (o.all_devices OR c.name = ANY (o.devices))
            AND CASE WHEN o.is_rollback THEN r.ordinal > coalesce(t.ordinal, 0) ELSE r.ordinal < t.ordinal END))) IS TRUE
FROM report r
JOIN tapline.journal j ON j.journal_id = $1
JOIN tapline.controller c ON c.name = j.controller
LEFT JOIN minimum m ON true
)sql"};

struct ReportAnswer {
    std::string minimum;
    std::string app_revisions;
    bool may_have_work = false;  ///< a cheap filter; decide() has the last word
};

constexpr pg::Statement store_attempt{"rollout_attempt", R"sql(
UPDATE tapline.journal_report
SET attempt = $3, attempt_rollout = $4, attempt_target = $5, attempt_is_downgrade = $6, attempt_state = $7,
    attempt_code = $8, attempt_message = $9, attempt_changed_at = clock_timestamp()
WHERE journal_id = $1 AND epoch = $2
)sql"};

// Later rollouts in the same direction contain the step that failed, so they stop too.
constexpr std::string_view pause_after_failure_sql = R"sql(
UPDATE tapline.rollout SET paused_at = clock_timestamp(), failed_device = $3, pause_reason = $4
WHERE ended_at IS NULL AND paused_at IS NULL AND rollout_id >= $1 AND is_rollback = $2 AND $3 <> ALL (skipped)
)sql";

// $2 is an attempt's id, which is also the time of its order in milliseconds. The journal $4
// may have got that order in an earlier epoch.
constexpr std::string_view pause_outdated_sql = R"sql(
UPDATE tapline.rollout SET paused_at = clock_timestamp(), pause_reason = $3
WHERE rollout_id = $1 AND extract(epoch FROM resumed_at) * 1000 < $2::bigint
AND NOT EXISTS (SELECT FROM tapline.journal_report WHERE journal_id = $4 AND attempt >= $2)
)sql";

/// What one hello changes.
struct Transition {
    std::string device;
    Attempt stored;
    Attempt reported;  ///< `stored` after the agent's outcome
    Attempt next;      ///< `reported`, or a new attempt
    std::optional<wire::RevisionOrder> order;
    bool queued = false;
};

std::optional<wire::AttemptOutcome> sanitized_outcome(const wire::UserRevisionReport& report) {
    auto outcome = report.outcome;
    if (outcome) {
        outcome->code = printable(outcome->code, max_reported_name_bytes);
        outcome->message = printable(outcome->message, max_reported_message_bytes);
    }
    return outcome;
}

Transition plan_transition(pg::Session& session, const wire::Hello& hello, std::int64_t now_ms) {
    Transition transition;
    auto journal = read_journal(session, hello.journal_id, hello.epoch);
    if (!journal) {
        return transition;
    }
    const Plan plan = read_plan(session);
    transition.device = journal->device;
    transition.stored = journal->attempt;
    journal->attempt = update_attempt(plan, *journal, sanitized_outcome(*hello.user_revisions));
    transition.reported = journal->attempt;
    transition.next = journal->attempt;
    const auto move = decide(plan, *journal).move;
    if (!move) {
        return transition;
    }
    if (!continues(plan, journal->attempt, *move)) {
        if (count_migrating(session, move->rollout_id) >= move->max_at_once) {
            transition.queued = true;
            return transition;
        }
        // A counter would repeat after a restore, and agents ignore an id that has failed before.
        transition.next = {
            .id = std::max(now_ms, journal->attempt.id + 1),
            .rollout_id = move->rollout_id,
            .target = plan.id_at(move->to),
            .is_downgrade = move->to < move->from,
            .state = wire::AttemptState::running};
    }
    transition.order = make_order(plan, *move, transition.next.id);
    return transition;
}

void record_outcome(pg::Session& session, const std::string& device, const Attempt& attempt) {
    if (attempt.state == wire::AttemptState::applied) {
        session.query(
            "UPDATE tapline.rollout SET successes = successes + 1 WHERE rollout_id = $1",
            attempt.rollout_id
        );
        log_event(
            session,
            "applied",
            attempt.target,
            device,
            attempt.is_downgrade ? "downgrade" : "upgrade"
        );
    } else if (attempt.state == wire::AttemptState::failed) {
        const std::string reason = fmt::format("{}: {}", attempt.code, attempt.message);
        session.query(
            pause_after_failure_sql, attempt.rollout_id, attempt.is_downgrade, device, reason
        );
        log_event(session, "failed", attempt.target, device, reason);
    }
}

/// A restored database can hold a rollback that has been superseded since. A device reveals this by
/// reporting a later order that central doesn't know. Returns whether the rollback was paused.
bool pause_outdated_rollback(
    pg::Session& session, const wire::Hello& hello, const Transition& transition
) {
    const auto& outcome = hello.user_revisions->outcome;
    if (!transition.order || !transition.order->downgrade || !outcome ||
        outcome->attempt <= transition.stored.id) {
        return false;
    }
    const std::string reason = fmt::format(
        "{} has followed a later order, so this rollback may come from a restored backup",
        transition.device
    );
    const Attempt& next = transition.next;
    const pg::Result paused = session.query(
        pause_outdated_sql, next.rollout_id, outcome->attempt, reason, hello.journal_id
    );
    if (paused.affected() == 0) {
        return false;
    }
    log_event(session, "paused", next.target, "central", reason);
    return true;
}

Transition advance_journal(pg::Session& session, const wire::Hello& hello, std::int64_t now_ms) {
    Transition transition = plan_transition(session, hello, now_ms);
    if (pause_outdated_rollback(session, hello, transition)) {
        return {};
    }
    if (transition.next == transition.stored) {
        return transition;
    }
    // Only a hello that changes something takes the lock, and it then has to decide again.
    lock_rollouts(session);
    transition = plan_transition(session, hello, now_ms);
    if (transition.next == transition.stored) {
        return transition;
    }
    if (transition.reported.state != transition.stored.state) {
        record_outcome(session, transition.device, transition.reported);
    }
    const Attempt& next = transition.next;
    session.exec(
        store_attempt,
        hello.journal_id,
        hello.epoch,
        next.id,
        next.rollout_id,
        next.target,
        next.is_downgrade,
        next.state ? wire::to_string(*next.state) : nullptr,
        next.code,
        next.message
    );
    return transition;
}

}  // namespace

Activity handle_hello(pg::Session& session, const wire::Hello& hello, wire::HelloReply* reply) {
    if (!hello.user_revisions) {
        session.exec(void_report, hello.journal_id, hello.epoch);
        return Activity::idle;
    }
    const wire::UserRevisionReport& report = *hello.user_revisions;
    std::optional<std::int64_t> reported_attempt;
    if (report.outcome) {
        reported_attempt = report.outcome->attempt;
    }
    const pg::Result recorded = session.exec(
        record_report,
        hello.journal_id,
        hello.epoch,
        printable(report.head, max_reported_name_bytes),
        printable(report.chain_digest, max_reported_name_bytes),
        printable(report.oldest_unacked, max_reported_name_bytes),
        report.accepts_remote,
        reported_attempt
    );
    if (reply == nullptr || recorded.empty()) {
        return Activity::idle;
    }
    const auto answer = pg::decode<ReportAnswer>(recorded[0]);
    wire::UserRevisionDirectives& directives = reply->user_revisions.emplace();
    directives.minimum = answer.minimum;
    if (!answer.app_revisions.empty()) {
        directives.app_revisions = split_at(answer.app_revisions, '\n');
    }
    if (!answer.may_have_work) {
        return Activity::idle;
    }
    Transition transition = advance_journal(session, hello, reply->server_utc_ms);
    directives.order = std::move(transition.order);
    if (transition.queued) {
        // return_s grows with the fleet, which limits the rate of these extra hellos.
        const std::int64_t soon_s =
            std::max(shortest_heartbeat_s, reply->directives.return_s.value_or(0));
        reply->directives.heartbeat_s = std::min(reply->directives.heartbeat_s, soon_s);
    }
    return Activity::may_have_work;
}

}  // namespace tapline::rollout
