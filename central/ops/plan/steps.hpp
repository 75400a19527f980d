// Code shared by the rehearsal and the real run of a change.
#pragma once

#include <functional>

#include "central/ops/plan/plan_validation.hpp"
#include "central/schema/catalog/accepted.hpp"
#include "central/schema/revision/execute.hpp"

namespace tapline::change {

/// What the plan stamps, if anything: the schema was compared when it was planned, and is again.
void write_stamp(
    const Plan& plan, const revision::LineageSet& set, const revision::RunOptions& options
);

/// Rules can be accepted before anything is installed, and so without a stamp. Throws as
/// preflight::compare_before_stamp.
[[nodiscard]] std::vector<catalog::Acceptance> accepted_rules(
    const revision::LineageSet& set,
    const pg::ConnectOptions& connect,
    const std::vector<std::string>& accept
);

/// Whether a file of an applied revision isn't the one that was applied.
[[nodiscard]] bool has_edited_files(
    pg::Session& session, const revision::LineageSet& set, const revision::AppliedHeads& heads
);

/// What the rehearsal and the undo of a change both give to Runner::revert.
[[nodiscard]] revision::IdSet planned_ids(const Plan& plan);

/// Whether the only difference is that an enum has more values, which no SQL can remove.
[[nodiscard]] bool is_added_enum_value(const catalog::Finding& finding);

/// Ends an undo: accepts the `drift` that `leftovers` names, and added enum values, so that they
/// aren't drift from now on. Throws Error{data, "drift"} with this hint for any other difference.
void require_reverted_schema(
    const pg::ConnectOptions& connect,
    std::vector<catalog::Finding> drift,
    const std::vector<std::string>& leftovers,
    const std::string& hint
);

struct DowngradeTrialResult {
    std::size_t steps = 0;  ///< that there are
    bool whole = false;     ///< each was tried
};

/// The plan's downgrades in the session's transaction, for the caller to roll back: what one of
/// several would refuse is known before the first one is done. after: called with each step's id.
/// Ends before a step that can't be in a transaction, and tries nothing if there are fewer than
/// `min_steps`: a single step refuses for itself.
DowngradeTrialResult try_downgrade(
    pg::Session& session,
    const Plan& plan,
    std::size_t min_steps,
    const revision::RunOptions& options,
    const std::function<void(const std::string& step)>& after
);

/// Throws Error{refused, "plan_changed"}: files or database aren't what was planned.
[[noreturn]] void refuse_other_plan(const Change& change);

/// Grants the plan's roles their rights, which new tables don't have yet.
void give_grants(const Plan& plan, const pg::ConnectOptions& connect);

/// Headers don't show that a revision on another branch uses the objects of `reverted`, but a
/// replay without those does. Throws Error{refused, "not_the_newest"}.
void require_others_stand(
    const revision::LineageSet& set,
    const revision::IdSet& reverted,
    const pg::ConnectOptions& connect
);

}  // namespace tapline::change
