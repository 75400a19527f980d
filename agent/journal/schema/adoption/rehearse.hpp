// Tests a migration on a copy, running the SQL of the tap's program before and after it.
#pragma once

#include <filesystem>
#include <string_view>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/journal/schema/sql/writer_statements.hpp"

namespace tapline::journal {

/// Copies the journal into the directory and opens the copy, which is never synced.
[[nodiscard]] Database open_scratch_copy(Database& journal, const std::filesystem::path& directory);

/// Upgrades the copy to `target`, which may be where it is already. Returns findings about
/// registered statements that don't stop the upgrade, such as an INSERT without a column list.
///
/// Throws as require_no_regression(); FileError{"unknown_shape"} if the upgrade fails, or the
/// newest release or the agent can't write after it; and refused/"writer_sql_forbidden" or
/// "writer_sql_slow" if a registered statement exceeds the limits in fence.hpp.
std::vector<Difference> rehearse(
    Database& copy, std::string_view target, const std::vector<WriterStatement>& registered
);

/// Does the same on a scratch copy of an open journal.
std::vector<Difference> rehearse_open(
    Database& live, std::string_view target, const std::vector<WriterStatement>& registered
);

}  // namespace tapline::journal
