// The SQL that keeps rows, values and sequence positions while their objects are recreated. Pure.
#pragma once

#include <cstddef>
#include <string>

#include "central/schema/autogenerate/changes.hpp"

namespace tapline::draft {

/// Either part may be empty.
struct ContentsSql {
    std::string save;     ///< Runs before anything is dropped.
    std::string restore;  ///< Runs before triggers and foreign keys are created.
};

/// `number` makes the name of the temporary table unique.
[[nodiscard]] ContentsSql contents_sql(
    const Changes& changes, const Node& created, std::size_t number
);

/// Keeps the triggers that the lineage tapline has on a recreated table. They are read when the
/// revision runs, because they vary between databases. Restore them after all rows.
[[nodiscard]] ContentsSql history_triggers_sql(
    const Changes& changes, const Node& created, std::size_t number
);

/// Why stored values can't be kept while this row type is recreated, or "".
[[nodiscard]] std::string moved_field_problem(const Changes& changes, const Node& type);

/// Turns a column into plain text, so that it depends on nothing.
[[nodiscard]] std::string park_sql(const Schema& schema, const ObjectId& column);

}  // namespace tapline::draft
