// Rebuilds a SQLite table with a new definition. See run_section.hpp.
#pragma once

#include <string>

#include "agent/journal/file/database.hpp"
#include "common/revision/revision.hpp"

namespace tapline::journal {

/// create: the CREATE TABLE of the new definition, under the table's own name. In the caller's
/// transaction. keep: columns that it lacks and drop= doesn't name are somebody's own, and stay.
void rebuild_table(
    Database& database, const revision::Rebuild& rebuild, const std::string& create, bool keep
);

}  // namespace tapline::journal
