// The header line `Added Column` of settling rules, which copies a value from the journal into the
// bar's table of pours (docs/added-values.md). Pure.
#pragma once

#include <string>
#include <string_view>

#include "central/db/settling_rules/rules.hpp"

namespace tapline::bar {

/// Reads "glass" or "glass = SQL" into `rules`. It replaces an inherited line for the same column.
/// Throws Error{data, "bad_rules"}.
void read_added_column(Rules& rules, std::string_view text, std::string_view file);

/// Drops the inherited line for a column that `No Longer Needs` names: "pours.glass".
void forget_added_column(Rules& rules, const std::string& obsolete);

/// Adds the needs and rights of the added columns to `rules`, whose `book` must be known. Returns
/// the SQL of Rules::copy_added, or "" if there is nothing to copy. Throws the same.
[[nodiscard]] std::string resolve_added_columns(Rules& rules, std::string_view file);

}  // namespace tapline::bar
