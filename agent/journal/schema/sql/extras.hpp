// Schema objects that a technician added. A migration either keeps them or is refused.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

struct Extra {
    std::string type;  ///< "table", "index", "view", "trigger"
    std::string name;
    std::string table;  ///< what it stands on; its own name for tables and views
    std::string sql;
    bool works = true;  ///< false: a view or trigger that didn't compile even before us
    /// Of a trigger: what it does to pours that a journal refuses ("deletes pours"); then whatever
    /// it stands on fails as soon as it has that to do.
    std::string against_pours;
};

/// Everything in the file that neither the tap's releases nor tapline made. `found`: the recognised
/// shape; gen2's release made a table `events` of its own.
[[nodiscard]] std::vector<Extra> read_extras(Database& database, std::string_view found);

/// For a file that is to become a journal. Throws FileError{"unknown_shape"} naming each trigger
/// that has `against_pours`, or a table whose foreign key to pours names no column.
void refuse_against_pours(Database& database, const std::vector<Extra>& extras);

/// Drops the views, the triggers and the indexes on pours among them: a table under them can't be
/// rebuilt. Part of the migration's transaction.
void set_aside(Database& database, const std::vector<Extra>& extras);

/// Makes them again. Throws FileError{"unknown_shape"} naming each that can't be made, or doesn't
/// compile any more, on the table as it is now.
void put_back(Database& database, const std::vector<Extra>& extras);

// Whether views and triggers still compile: SQLite takes many that don't, and says so only to the
// tap that next writes.

/// Compiles without running; the error's text when that fails.
[[nodiscard]] std::optional<std::string> compile_error(Database& database, const std::string& sql);

[[nodiscard]] std::optional<std::string> view_error(Database& database, const std::string& view);

/// A statement of each kind on the table compiles every trigger on it.
[[nodiscard]] std::optional<std::string> trigger_error(
    Database& database, const std::string& table
);

/// Triggers on the table that delete pours, or change their seq or a hashed column, which
/// a journal refuses: by lower_case, what each does. Read from what SQLite compiles, so it is
/// found also where a trigger has had nothing to do so far.
[[nodiscard]] std::map<std::string, std::string> triggers_against_pours(
    Database& database, const std::string& table
);

}  // namespace tapline::journal
