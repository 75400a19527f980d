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

/// Turns a column into plain text, so that it depends on nothing.
[[nodiscard]] std::string park_sql(const Schema& schema, const std::string& column);

}  // namespace tapline::draft
