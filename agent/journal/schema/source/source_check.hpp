// Checks that a source's triggers can neither fail the program's writes nor block a rebuild of its
// tables.
#pragma once

#include <string>

#include "agent/journal/file/database.hpp"
#include "agent/journal/schema/source/source_sql.hpp"

namespace tapline::journal {

inline constexpr std::size_t max_expression_bytes = 1'000;

/// Only reads, also before adoption. Throws Error{usage, "no_such_table" | "unstable_key" |
/// "bad_value" | "bad_expression"}.
void check_source(Database& database, const Source& source);

/// Returns why check_source() would refuse, or "".
[[nodiscard]] std::string misfit_of(Database& database, const Source& source);

/// Returns a column of `pours` that the source fills and that has a foreign key, or "". No conflict
/// clause keeps that key from failing the program's write.
[[nodiscard]] std::string filled_foreign_key(Database& database, const Source& source);

/// Throws Error{usage, "bad_expression"}.
void check_expression(Database& database, const std::string& table, const std::string& expression);

/// Returns "" unless one column is the table's primary key.
[[nodiscard]] std::string primary_key_of(Database& database, const std::string& table);

}  // namespace tapline::journal
