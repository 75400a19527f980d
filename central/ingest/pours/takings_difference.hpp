// Compares receipts with the bar's own table of pours, which its Z reports add up.
#pragma once

#include <string>
#include <string_view>

#include "central/ingest/pours/bar_days.hpp"

namespace tapline::pours {

/// Returns SQL for (day, bar, cause, pours, ml, amount): what the table has more than the receipts,
/// between the seconds $1 and $2. `receipts` selects those of that time, as (journal_id, pour_id,
/// at, ml, amount). The rules must have the section `pours`.
[[nodiscard]] std::string daily_differences_sql(
    pg::Session& session, const BarDays& days, const bar::Rules& rules, std::string_view receipts
);

}  // namespace tapline::pours
