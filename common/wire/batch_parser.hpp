// Parses the JSON of a batch without building a tree for the rows' columns. That tree would be
// central's largest cost per pour.
#pragma once

#include <string_view>
#include <vector>

#include "common/wire/wire_json.hpp"

namespace tapline::wire {

/// Returns and throws what parse_object() does, but moves each row's `columns` to `columns[row]`
/// and leaves an empty object. If they need conversion, sorting or an error, they stay in the tree
/// for read_row(), and `columns[row]` is empty.
[[nodiscard]] Json parse_batch(std::string_view text, std::vector<std::vector<Column>>& columns);

}  // namespace tapline::wire
