// Stops a new revision, which runs in the database's zone, from misreading the times and partition
// bounds that an older tapline wrote in UTC (docs/reference/sql-settings.md).
#pragma once

#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"
#include "common/revision/plan.hpp"

namespace tapline::preflight {

/// Returns the quoted names of the tables that the rules write, also through triggers.
[[nodiscard]] pg::ArrayBuilder tables_written_by(pg::Session& session, const bar::Rules& rules);

/// Checks upgrades against the tables as they are now, outside a transaction.
/// Throws Error{refused, "ambiguous_time_zone"}.
void refuse_ambiguous_zones(
    pg::Session& session,
    const revision::LineageSet& set,
    const std::vector<revision::PartStep>& steps
);

}  // namespace tapline::preflight
