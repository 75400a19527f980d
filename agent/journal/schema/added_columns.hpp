// Columns of `pours` that neither a known release of the tap's program nor tapline made: a later
// release's, or a technician's. They stay, with their values, when a revision rebuilds the table.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "common/revision/revision.hpp"

namespace tapline::journal {

struct AddedColumn {
    std::string name;        ///< as it was typed
    std::string definition;  ///< as ALTER TABLE … ADD COLUMN takes it
    bool stored = true;      ///< false: computed from other columns
};

/// Returns the CREATE TABLE statement of `pours`, or "".
[[nodiscard]] std::string pours_definition(Database& database);

/// Those of `pours` beside the columns of `shape`: a revision's or an entry shape's name.
[[nodiscard]] std::vector<AddedColumn> added_columns(Database& database, const std::string& shape);

/// Names of those whose values go to central with each pour: computed ones don't, and neither do
/// names that the wire has no room for, which the log tells.
[[nodiscard]] std::vector<std::string> columns_to_send(
    Database& database, const std::string& revision
);

/// To a table without rows: only there SQLite takes every default. Throws refused/"column_lost",
/// naming the column, where it can't be.
void add_columns(
    Database& database, std::string_view table, const std::vector<AddedColumn>& columns
);

/// Runs a revision's section in the caller's transaction and keeps the added columns.
/// before: as of run_statements.
void run_preserving_added_columns(
    Database& database,
    const revision::Revision& revision,
    revision::Direction direction,
    const std::function<void(std::size_t number)>& before = {}
);

}  // namespace tapline::journal
