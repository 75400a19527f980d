// One section of a revision on SQLite, inside the caller's transaction.
//
// A rebuild follows the order of SQLite's page (ALTER TABLE, section 7, "Making Other Kinds Of
// Table Schema Changes"), with legacy_alter_table=ON, so that views and foreign keys that name the
// table keep meaning it. Kept: rows, rowids, indexes, triggers, AUTOINCREMENT's memory, views.
//
// Errors besides Database's own:
//   usage/"rebuild_table"    there is no such table, or a column of drop= isn't one that goes
//   refused/"column_lost"    the new definition lacks a column that drop= doesn't name
//   refused/"part_broken"    an index, trigger or view doesn't fit the new definition
//   refused/"rows_lost"      the new table doesn't hold every row, or breaks a foreign key
#pragma once

#include <cstddef>
#include <functional>

#include "agent/journal/file/database.hpp"
#include "common/revision/revision.hpp"

namespace tapline::journal {

/// A rebuild of `pours` in a journal of the field may meet columns that no revision knows.
enum class LostColumns { refused, kept };

/// before: told the number of each statement, from 1, before it runs; may be empty. lost: what
/// becomes of columns of `pours` that a rebuild's new definition lacks and drop= doesn't name.
void run_statements(
    Database& database,
    const revision::Section& section,
    const std::function<void(std::size_t number)>& before = {},
    LostColumns lost = LostColumns::refused
);

}  // namespace tapline::journal
