// Protects the values in the user's columns of `pours`, and finds the columns that the tap writes.
//
// A value that a revision filled in looks like one of the tap's. The table _tapline_user_column
// records up to which pour that may be the case. All names here are in lower case.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "agent/journal/file/database.hpp"
#include "common/revision/retirement.hpp"

namespace tapline::journal {

using ColumnNames = std::set<std::string>;

/// The tap's habits are inferred from this many of its newest pours.
inline constexpr int recent_pours = 200;

[[nodiscard]] ColumnNames user_columns(Database& database);

/// The columns that the tap's INSERT seems to name. It would fail without them.
[[nodiscard]] ColumnNames columns_in_use(
    Database& database, int min_pours = revision::pours_until_unused
);

/// An SQL expression for the column's default, "NULL" if it has none.
[[nodiscard]] std::string default_of(Database& database, const std::string& column);

/// Throws refused/"unacknowledged_values" if dropping the column would lose a value that central
/// doesn't have. `with_default` also counts values that equal the column's default.
void require_acknowledged(
    Database& database, const std::string& column, Seq acked, bool with_default
);

/// The revision whose ADD COLUMN found the column already there; else empty.
[[nodiscard]] std::string adopted_by(Database& database, const std::string& column);

/// Whether a revision has added, adopted or renamed the column.
[[nodiscard]] bool is_revision_column(Database& database, const std::string& column);

/// Ignores defaults and what a revision has filled in. It may read every pour.
[[nodiscard]] bool has_written_value(Database& database, const std::string& column);

// These write in the caller's transaction, after create_column_notes().

void create_column_notes(Database& database);
void note_adopted(Database& database, const std::string& column, const std::string& revision);
void note_added(Database& database, const std::string& column);
/// take_back() restores a lost column from this. An empty definition gives the column up.
void note_definition(Database& database, const std::string& column, const std::string& definition);
void note_renamed(Database& database, const std::string& column, const std::string& new_name);
/// Columns that look used now, but didn't before, were filled or renamed by a revision.
void note_unused(Database& database, const ColumnNames& used_before);

/// Runs an UPDATE of these columns. It may fill NULLs and defaults. Throws
/// refused/"unacknowledged_values" if it has replaced a value that central doesn't have.
void guard_update(
    Database& database, const ColumnNames& columns, Seq acked, const std::function<void()>& update
);

}  // namespace tapline::journal
