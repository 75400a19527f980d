#include "central/ingest/rollout/decide.hpp"

#include <algorithm>

namespace tapline::rollout {

namespace {

/// For a journal at `from` that this rollout wants at `to`.
Decision try_move(
    const Plan& plan,
    const Rollout& rollout,
    const JournalState& journal,
    std::size_t from,
    std::size_t to
) {
    const Attempt& attempt = journal.attempt;
    if (attempt.state == wire::AttemptState::failed && !attempt.resumed_since &&
        attempt.is_downgrade == rollout.is_rollback) {
        return {Reason::failed};
    }
    if (rollout.pause) {
        return {Reason::paused};
    }
    for (std::size_t step = from; step < to; ++step) {
        if (!plan.chain[step].central_ready) {
            return {Reason::central_not_ready};
        }
    }
    if (rollout.when_closed && journal.bar_open.value_or(true)) {
        return {journal.bar_open.has_value() ? Reason::bar_open : Reason::no_opening_hours};
    }
    const std::int64_t at_once = std::min(initial_at_once + rollout.successes, highest_at_once);
    const Move move{rollout.id, from, to, at_once};
    if (!continues(plan, attempt, move)) {
        return {Reason::queued, move};
    }
    return {
        attempt.state == wire::AttemptState::running ? Reason::migrating : Reason::waiting, move};
}

Decision follow_rollout(
    const Plan& plan, const Rollout& rollout, const JournalState& journal, std::size_t ordinal
) {
    const auto target = plan.ordinal_of(rollout.target);
    if (target && rollout.includes(journal.device)) {
        const std::size_t lowest = std::max(*target, plan.minimum());
        if (rollout.is_rollback && ordinal > lowest) {
            return try_move(plan, rollout, journal, ordinal, lowest);
        }
        if (!rollout.is_rollback && ordinal < *target) {
            return try_move(plan, rollout, journal, ordinal, *target);
        }
    }
    if (ordinal == target) {
        return {Reason::at_target};
    }
    return {ordinal > target ? Reason::ahead : Reason::not_in_stage};
}

/// If the newest rollout has no work for the journal, an older one or the minimum may have some.
Decision follow_plan(const Plan& plan, const JournalState& journal, std::size_t ordinal) {
    std::optional<Reason> newest_reason;
    for (const Rollout& rollout : plan.rollouts) {
        const Decision decision = follow_rollout(plan, rollout, journal, ordinal);
        if (decision.move || decision.reason == Reason::failed) {
            return decision;
        }
        newest_reason = newest_reason.value_or(decision.reason);
    }
    if (ordinal < plan.minimum()) {
        // The whole fleet has run these revisions, so they need no slow start.
        return try_move(plan, {.successes = highest_at_once}, journal, ordinal, plan.minimum());
    }
    return {newest_reason.value_or(Reason::not_in_stage)};
}

Decision decide_by_report(const Plan& plan, const JournalState& journal) {
    if (!journal.has_report) {
        return {Reason::never_seen};
    }
    const auto ordinal = applied_ordinal(plan, journal);
    if (!ordinal) {
        return {Reason::other_chain};
    }
    const Decision decision = follow_plan(plan, journal, *ordinal);
    if (!journal.accepts_remote && decision.reason != Reason::at_target) {
        return {Reason::refuses_remote};
    }
    const Attempt& attempt = journal.attempt;
    // A new order would hide a failure of the attempt that is still running.
    if (attempt.state == wire::AttemptState::running && decision.reason != Reason::migrating) {
        return {Reason::migrating};
    }
    if (decision.reason != Reason::at_target) {
        return decision;
    }
    // After a failed probation, the head is still the target until the agent has reverted it.
    if (attempt.state == wire::AttemptState::failed && !attempt.resumed_since &&
        attempt.target == journal.head) {
        return {Reason::failed};
    }
    return {attempt.is_open() ? Reason::waiting : Reason::at_target};
}

}  // namespace

const char* to_string(Reason reason) noexcept {
    switch (reason) {
        case Reason::at_target:
            return "at_target";
        case Reason::failed:
            return "failed";
        case Reason::migrating:
            return "migrating";
        case Reason::waiting:
            return "waiting";
        case Reason::queued:
            return "queued";
        case Reason::offline:
            return "offline";
        case Reason::never_seen:
            return "never_seen";
        case Reason::paused:
            return "paused";
        case Reason::bar_open:
            return "bar_open";
        case Reason::no_opening_hours:
            return "no_opening_hours";
        case Reason::central_not_ready:
            return "central_not_ready";
        case Reason::refuses_remote:
            return "refuses_remote";
        case Reason::other_chain:
            return "other_chain";
        case Reason::ahead:
            return "ahead";
        case Reason::skipped:
            return "skipped";
        case Reason::not_in_stage:
            return "not_in_stage";
        case Reason::replaced:
            return "replaced";
    }
    return "unknown";
}

Decision decide(const Plan& plan, const JournalState& journal) {
    const Decision decision = decide_by_report(plan, journal);
    if (journal.is_replaced && decision.reason != Reason::at_target) {
        return {Reason::replaced};
    }
    if (!decision.move && decision.reason != Reason::at_target && !plan.rollouts.empty() &&
        plan.rollouts.front().skipped.contains(journal.device)) {
        return {Reason::skipped};
    }
    if (!journal.online && (decision.move || journal.attempt.is_open())) {
        return {Reason::offline};
    }
    return decision;
}

bool continues(const Plan& plan, const Attempt& attempt, const Move& move) {
    return attempt.is_open() && attempt.rollout_id == move.rollout_id &&
           attempt.target == plan.id_at(move.to);
}

Attempt update_attempt(
    const Plan& plan, JournalState journal, const std::optional<wire::AttemptOutcome>& outcome
) {
    Attempt& attempt = journal.attempt;
    const bool reported = outcome && attempt.id != 0 && outcome->attempt == attempt.id;
    // Agents repeat their last outcome, which must not count twice.
    if (reported && (attempt.is_open() || !attempt.state)) {
        attempt.state = outcome->state;
        attempt.code = outcome->code;
        attempt.message = outcome->message;
        attempt.resumed_since = attempt.resumed_since && attempt.is_open();
    }
    if (!reported && attempt.is_open() && !decide(plan, journal).move) {
        attempt.state.reset();
    }
    return attempt;
}

wire::RevisionOrder make_order(const Plan& plan, const Move& move, std::int64_t attempt_id) {
    wire::RevisionOrder order{attempt_id, move.to < move.from, plan.id_at(move.to)};
    for (std::size_t step = move.from; step < move.to; ++step) {
        order.steps.push_back({plan.chain[step].id, plan.chain[step].digest});
    }
    return order;
}

}  // namespace tapline::rollout
