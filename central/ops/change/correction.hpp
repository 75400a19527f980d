// Lets a change that has failed go on with a corrected revision. Its record gets a second plan, so
// the hold, the backup and the rollback stay those of the whole change.
#pragma once

#include "central/ops/change/stages.hpp"

namespace tapline::change {

/// Returns the new plan if the change has begun, and the files differ from its plan only in SQL
/// that hasn't run. Throws Error{refused, "half_done_changed"}, and as make_plan().
[[nodiscard]] std::optional<Planned> plan_correction(
    const ChangeContext& context, const Change& change, const revision::LineageSet& set
);

/// Rehearses all steps on the backup from before the first one. The record gets the plan only if it
/// may run, because the rollback depends on the last rehearsal. Approvals then start afresh.
[[nodiscard]] Rehearsal rehearse_correction(
    const ChangeContext& context,
    Record& record,
    const Planned& corrected,
    const revision::LineageSet& set
);

}  // namespace tapline::change
