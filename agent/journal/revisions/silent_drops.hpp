// Finds what makes SQLite skip or replace a pour while the tap's COMMIT succeeds
// (https://sqlite.org/lang_conflict.html). Trial writes can't, because it may depend on any value.
#pragma once

#include <string>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/journal/schema/sql/writer_statements.hpp"
#include "common/revision/revision.hpp"

namespace tapline::journal {

/// Describes each such construct in the schema of `pours`.
[[nodiscard]] std::vector<std::string> find_silent_drops(Database& database);

/// An INSERT OR IGNORE or OR REPLACE turns every new constraint into one. Throws
/// refused/"revision_sql_forbidden".
void refuse_silenced_constraints(
    const revision::Section& upgrade, const std::vector<WriterStatement>& registered
);

}  // namespace tapline::journal
