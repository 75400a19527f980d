// Decides which long statements of a plan may run while pours are settled
// (docs/reference/changes.md).
#pragma once

#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ops/plan/plan.hpp"
#include "central/schema/preflight/dry_run.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"
#include "common/revision/plan.hpp"

namespace tapline::change {

/// Fills the plan's members about the hold, and warns if held pours may be charged in the wrong
/// unit.
void place_long_steps(
    pg::Session& session,
    const revision::LineageSet& set,
    const std::vector<revision::PartStep>& steps,
    const preflight::DryRun& statements,
    Plan& plan
);

/// Returns the ids of the plan's steps from the first one on that may write to settling's tables.
/// It isn't stored in the plan, so that it also protects the plans of older releases.
[[nodiscard]] std::vector<std::string> steps_that_pause(
    pg::Session& session, const revision::LineageSet& set, const Plan& plan
);

}  // namespace tapline::change
