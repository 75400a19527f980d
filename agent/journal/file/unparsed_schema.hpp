// Tells a schema that a newer SQLite wrote from a damaged one. SQLite reports both as corruption.
// For the .cpp files of this folder that call SQLite.
#pragma once

#include <string>
#include <vector>

namespace SQLite {
class Database;
}  // namespace SQLite

namespace tapline::journal {

struct UnparsedSchema {
    std::vector<std::string> objects;  ///< such as "table calibration"
    /// One is `pours` or an index on it, so our writes would fail or leave that index behind.
    bool blocks_pours = false;
};

/// Whether SQLite can load the schema, as far as this connection needs it.
[[nodiscard]] bool loads_schema(SQLite::Database& database);

/// Finds the tap's objects that SQLite can't parse. It returns none if one of ours is among them,
/// or if an entry looks damaged. If the rest is safe to use, the connection skips them from now on.
[[nodiscard]] UnparsedSchema skip_unparsed_objects(SQLite::Database& database);

}  // namespace tapline::journal
