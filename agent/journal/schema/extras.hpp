// What a technician added to the file: kept through every migration, or the migration is refused.
#pragma once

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

/// ASCII lower case: how SQLite compares names.
[[nodiscard]] std::string normal_name(std::string_view name);

/// Everything in the file that neither the tap's releases nor tapline made. `found`: the recognised
/// shape; gen2's release made a table `events` of its own.
[[nodiscard]] std::vector<Extra> read_extras(Database& database, std::string_view found);

/// For a file that is to become a journal. Throws FileError{"unknown_shape"} naming each trigger
/// that has `against_pours`.
void refuse_against_pours(Database& database, const std::vector<Extra>& extras);

/// Drops the views, the triggers and the indexes on pours among them: a table under them can't be
/// rebuilt. Part of the migration's transaction.
void set_aside(Database& database, const std::vector<Extra>& extras);

/// Makes them again. Throws FileError{"unknown_shape"} naming each that can't be made, or doesn't
/// compile any more, on the table as it is now.
void put_back(Database& database, const std::vector<Extra>& extras);

}  // namespace tapline::journal
