// Decides what a journal does next. Pure; hellos and the overview share it, so they always agree.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "central/ingest/rollout/state.hpp"
#include "common/wire/user_revisions.hpp"

namespace tapline::rollout {

/// Where a journal stands in relation to the newest rollout.
enum class Reason {
    at_target,
    failed,      ///< see Attempt::code and message
    migrating,   ///< it has an order, or is on probation
    waiting,     ///< the agent retries by itself; see Attempt::code and message
    queued,      ///< it gets an order at a hello, once few enough others are migrating
    offline,     ///< it would be migrating, waiting or queued, but sends no hello
    never_seen,  ///< it hasn't reported its revision yet
    paused,
    bar_open,           ///< the rollout waits until its bar closes
    no_opening_hours,   ///< the same, but the hours are unknown
    central_not_ready,  ///< its next revision requires a PostgreSQL revision that was downgraded
    refuses_remote,     ///< remote_revisions = false
    other_chain,        ///< it has applied revisions that differ from the published ones
    ahead,              ///< it is at a published revision above the target
    skipped,
    not_in_stage,
    replaced,  ///< only a contract and a rollback wait for it
};

[[nodiscard]] const char* to_string(Reason reason) noexcept;

/// A migration that a journal may run now.
struct Move {
    std::int64_t rollout_id = 0;
    std::size_t from = 0;
    std::size_t to = 0;
    std::int64_t max_at_once = 0;
};

struct Decision {
    Reason reason = Reason::at_target;
    std::optional<Move> move{};
};

[[nodiscard]] Decision decide(const Plan& plan, const JournalState& journal);

/// A bad revision reaches few journals, and a good one doubles their number in each round.
inline constexpr std::int64_t initial_at_once = 3;
inline constexpr std::int64_t highest_at_once = 500;

/// Whether the attempt is an unfinished order for this move, which needs no new turn.
[[nodiscard]] bool continues(const Plan& plan, const Attempt& attempt, const Move& move);

/// The journal's attempt after a hello with this outcome. An order that no longer applies is
/// withdrawn, unless the agent is still working on it.
[[nodiscard]] Attempt update_attempt(
    const Plan& plan, JournalState journal, const std::optional<wire::AttemptOutcome>& outcome
);

[[nodiscard]] wire::RevisionOrder make_order(
    const Plan& plan, const Move& move, std::int64_t attempt_id
);

}  // namespace tapline::rollout
