// Takings by beer or by tap.
#pragma once

#include "central/ingest/pours/takings.hpp"

namespace tapline::pours {

/// Returns the statement that selects TakingsGroup. `receipts` selects journal_id, pour_id, at, ml,
/// amount and keg, `join_day` adds their bar and day, and $3 to $5 are each bar with its first and
/// last day.
[[nodiscard]] std::string takings_groups_sql(
    const bar::Rules& rules,
    const std::string& grouping,
    const std::string& receipts,
    const std::string& join_day
);

/// Names the groups, and puts what else the bars' totals have into a group without a name.
void add_groups(
    pg::Session& session,
    const bar::Rules* rules,
    std::vector<TakingsGroup> found,
    TakingsReport& report
);

}  // namespace tapline::pours
