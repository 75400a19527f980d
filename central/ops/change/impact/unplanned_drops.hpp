// Lint reads only SQL. The rehearsal sees what is really gone afterwards.
#pragma once

#include <string>

#include "central/db/pg/session.hpp"
#include "central/ops/plan/plan.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"

namespace tapline::change {

/// The bar's tables, columns and constraints, as JSON for refuse_unplanned_drops.
[[nodiscard]] std::string list_droppable(const pg::ConnectOptions& copy);

/// Throws Error{refused, "unplanned_drop"} if one of them is gone, and neither a statement of the
/// plan, nor lint, nor the reason of an `allow` names it.
void refuse_unplanned_drops(
    const pg::ConnectOptions& copy,
    const std::string& before,
    const Plan& plan,
    const revision::LineageSet& set
);

}  // namespace tapline::change
