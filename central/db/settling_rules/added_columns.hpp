// The header line `Added Column` of settling rules, which copies a value from the journal into the
// bar's table of pours (docs/reference/added-values.md). Pure.
#pragma once

#include <optional>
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

/// The rule that fills one column. `line` is what follows `Added Column:`.
[[nodiscard]] StoredRules column_rule(const std::string& column, const std::string& line);

/// Returns the UPDATE that fills these added columns. $1 has the pours' client_tx_id, and $2 their
/// added values. $3 has an object for each pour, with the converted value of each plain copy.
[[nodiscard]] std::string copy_columns_sql(
    const Rules& rules, const std::vector<std::string>& names, bool only_empty
);

/// Returns the journal's name of the value if the expression only copies it.
[[nodiscard]] std::optional<std::string> copied_value(std::string_view expression);

/// `book` and `fill` get the added values if they have so many parameters.
inline constexpr int added_values_parameter = 14;

/// SQL reads an added value by its name in quotes, so these return the string constants.
[[nodiscard]] std::set<std::string, std::less<>> values_named_in(std::string_view sql);
[[nodiscard]] std::set<std::string, std::less<>> values_read_by(const Rules& rules);

}  // namespace tapline::bar
