// Names the object that a statement creates, to match it with an earlier statement that dropped it.
#pragma once

#include <string>
#include <vector>

#include "central/db/sql/parse_tree.hpp"

namespace tapline::lint {

/// "relation v", "function f", "trigger t on pours", "constraint c on pours", "index i",
/// "setting lock_timeout" for a RESET: DROP and CREATE in one transaction change something, they
/// don't take it away.
[[nodiscard]] std::vector<std::string> remade_by(sql::Node statement);

}  // namespace tapline::lint
