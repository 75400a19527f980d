// Decides which long statements of a plan may run while pours are settled (docs/changes.md).
#pragma once

#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ops/plan/plan.hpp"
#include "central/schema/revision/lineage_set.hpp"
#include "common/revision/plan.hpp"

namespace tapline::change {

/// Fills the plan's members about the hold. statements: of preflight::dry_run_json.
void place_long_steps(
    pg::Session& session,
    const revision::LineageSet& set,
    const std::vector<revision::PartStep>& steps,
    const Json& statements,
    Plan& plan
);

}  // namespace tapline::change
