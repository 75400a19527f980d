// A change that consists of generated phases of a key conversion (docs/reference/rekey.md). These
// leave the old columns alone, so it needs no hold, and its rollback needn't compare rows under a
// lock.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "central/ops/plan/change_context.hpp"
#include "central/ops/plan/plan_validation.hpp"

namespace tapline::change {

/// If the steps are such phases, it says so in the plan and puts them outside the hold.
void place_phases(
    const revision::LineageSet& set, const std::vector<revision::PartStep>& steps, Plan& plan
);

/// The whole rollback. Throws Error{refused, "would_be_lost"} for uuids that programs chose, unless
/// `lose` names the conversion's schema, Error{data, "drift"}, and as rekey::retreat.
void roll_back_conversion(
    const ChangeContext& context, const Change& change, const std::vector<std::string>& lose
);

/// Back to the target, or to where the change began if the target is below that; records and
/// announces it. Throws Error{refused, "no_way_back"} without a proven downgrade, and as above.
void roll_back_phases(
    const ChangeContext& context, Record& record, const RollbackStarted& rollback
);

/// The same for a target that lies in the earlier of two changes.
void roll_back_phases(
    const ChangeContext& context,
    Record& later,
    Record& earlier,
    Lock& lock,
    const RollbackStarted& rollback
);

struct PhaseRollbackPlan {
    RollbackStarted rollback;
    std::string earlier_change;  ///< that has one of the phases; empty: none
};

/// Plans the rollback of the newest one or two phases. Changes nothing. Throws
/// Error{refused, "no_such_phase"}.
[[nodiscard]] PhaseRollbackPlan find_phases(
    pg::Session& session, const Record& record, RollbackOption option
);

}  // namespace tapline::change
