// Converts what a tap wrote into an added column to what PostgreSQL's column takes. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/settling_rules/rules.hpp"
#include "common/pour.hpp"

namespace tapline::settle {

/// Returns the value as JSON, or nullopt if it doesn't fit. PostgreSQL may still refuse it, for a
/// constraint or a type of the kind `other`.
[[nodiscard]] std::optional<std::string> convert_value(
    const Value& value, bar::ColumnType::Kind kind
);

using ValuesByName = std::map<std::string_view, const Value*>;

/// Of several values with one name, the first counts.
void collect_values(ValuesByName& values, const std::vector<Column>& columns);

/// The JSON object that is stored in tapline.pour_value.
[[nodiscard]] std::string stored_values_json(const ValuesByName& values);
[[nodiscard]] std::vector<Column> parse_stored_values(std::string_view json);

/// The JSON object that settling rules get. A value that plain JSON can't hold is null.
[[nodiscard]] std::string added_values_for_rules(const std::vector<Column>& columns);

}  // namespace tapline::settle
