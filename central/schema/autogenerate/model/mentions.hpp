// Finds the names in printed definitions. Pure.
#pragma once

#include <string>

#include "central/schema/autogenerate/model/schema.hpp"

namespace tapline::draft {

/// The unquoted words of the SQL, and each pair of words around a dot as "first.second".
[[nodiscard]] std::set<std::string> mentions_in(const std::string& sql);

/// Estimates dependencies from the names in definitions, because a snapshot doesn't record them.
[[nodiscard]] Schema with_estimated_dependencies(catalog::Catalog catalog);

}  // namespace tapline::draft
