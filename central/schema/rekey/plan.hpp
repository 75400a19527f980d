// Follows the foreign keys from the chosen keys to every column that holds them. Pure.
#pragma once

#include <string>
#include <vector>

#include "central/schema/rekey/schema.hpp"

namespace tapline::rekey {

/// The contract locks all tables of a conversion in one transaction.
inline constexpr std::size_t max_tables = 200;

struct Remark {
    std::string code;
    std::string table;
    std::string message;
};

struct Plan {
    Conversion conversion;
    /// Numbers of members, parents first. Several in one entry refer to each other.
    std::vector<std::vector<int>> order;
    std::vector<Remark> refused;  ///< keys that are left out
    std::vector<Remark> notes;
};

/// wanted: keys of Schema::tables; none: every table with an integer key of its own.
/// Throws Error{refused, "too_many_tables"}.
[[nodiscard]] Plan make_plan(
    const Schema& schema, const Names& wanted, const std::string& type, const std::string& name
);

}  // namespace tapline::rekey
