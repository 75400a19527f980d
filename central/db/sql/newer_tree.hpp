// Gives a parse tree of libpg_query 18 the shape that the rest of tapline reads. Pure.
#pragma once

#include <nlohmann/json_fwd.hpp>

namespace tapline::sql {

/// The result has the fields and flags that libpg_query 17 gives after the rewrites of
/// newer_syntax.hpp. A tree of 17 stays as it is.
void convert_newer_tree(nlohmann::json& tree);

}  // namespace tapline::sql
