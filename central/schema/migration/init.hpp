// Starts a bar's own revision directory with the built-in revisions and snapshots of its schema.
#pragma once

#include <string>
#include <vector>

namespace tapline::migration {

/// Returns the files written. Throws Error{usage, "file_exists"} and Error{storage, "file_write"}.
[[nodiscard]] std::vector<std::string> init_directory(
    const std::string& directory, bool only_records = false
);

/// Creates only the folder `journal`, for a bar that keeps its PostgreSQL revisions elsewhere.
void init_journal_directory(const std::string& directory);

}  // namespace tapline::migration
