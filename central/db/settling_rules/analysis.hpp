// What the SQL of settling rules does, according to the parser. Pure.
#pragma once

#include "central/db/settling_rules/rules.hpp"
#include "central/db/sql/analyze.hpp"

namespace tapline::bar {

/// Analyses each text once, on first use. The result lives as long as the program. Thread-safe.
[[nodiscard]] const sql::StatementInfo& analysis_of(const SqlStatement& section);

/// Returns the INSERT with which `book` stores pours. Its table and columns are empty if `book`
/// doesn't parse or has no INSERT of its own; PostgreSQL then decides whether stored rules work.
/// Throws Error{data, "bad_rules"} if the INSERT has no column list.
[[nodiscard]] sql::Write pour_insert(const Rules& rules);
/// The same, but it accepts an INSERT without a column list, as earlier rules may have.
[[nodiscard]] sql::Write find_pour_insert(const Rules& rules);

/// For new rules: also throws if there is no such INSERT.
void require_pour_insert(const Rules& rules);

}  // namespace tapline::bar
