// Follows the foreign keys from the chosen keys to every column that holds them. Pure.
#pragma once

#include <string>
#include <vector>

#include "central/schema/rekey/schema.hpp"

namespace tapline::rekey {

/// The contract locks all tables of a conversion in one transaction.
inline constexpr std::size_t max_tables = 200;

/// `in_place` is one revision of ALTER … TYPE, which keeps the columns' names and order.
enum class Method { phased, in_place };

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
    Names framework_tables;  ///< left out because they weren't named
};

/// Whether a framework or migration tool defines this table, and so expects its key to stay.
[[nodiscard]] bool is_framework_table(const std::string& name);

/// `wanted` has keys of Schema::tables. If it is empty, the plan takes every table with an integer
/// key of its own, except those of frameworks.
/// Throws Error{refused, "too_many_tables"}.
[[nodiscard]] Plan make_plan(
    const Schema& schema, const Names& wanted, const std::string& type, const std::string& name
);

}  // namespace tapline::rekey
