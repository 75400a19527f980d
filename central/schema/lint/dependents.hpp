// Finds the objects whose definitions use another one, as PostgreSQL's pg_depend would. Pure.
#pragma once

#include <string>
#include <vector>

#include "central/schema/lint/catalog.hpp"

namespace tapline::lint {

[[nodiscard]] Uses uses_in(Node definition);

struct Dependent {
    enum class Kind { relation, column, default_value, constraint, part, index, function, type };

    Kind kind = Kind::relation;
    std::string name;      ///< of a part, with its kind: "trigger t"
    std::string table{};   ///< that it belongs to
    Uses* uses = nullptr;  ///< valid until the catalog changes; null for a column's type
};

/// `used` is an entry of Uses, but no column.
[[nodiscard]] std::vector<Dependent> dependents_of(Catalog& catalog, const std::string& used);

/// Those that a DROP COLUMN takes along only with CASCADE, apart from foreign keys.
[[nodiscard]] std::vector<Dependent> dependents_of_column(
    Catalog& catalog, const std::string& table, const std::string& column
);

/// Lets the dependents follow a renamed object. `kind` is "relation", "function" or "type".
void rename_uses(
    Catalog& catalog, const std::string& kind, const std::string& from, const std::string& to
);

}  // namespace tapline::lint
