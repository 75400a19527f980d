// Verified copies of a journal.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

/// VACUUM INTO a partial file, quick_check and a row count on it, fsync, rename, fsync of the
/// directory. `<journal>.tapline-backup-<UTC>` with the journal's mode. Throws before anything has
/// changed: storage_full/"disk_full", storage/"backup_failed".
[[nodiscard]] std::filesystem::path make_backup(Database& database);

/// The same, named and placed as if the journal were at another path. `suffix` ends the name, and
/// has no dot.
[[nodiscard]] std::filesystem::path make_backup(
    Database& database, const std::filesystem::path& journal, std::string_view suffix = {}
);

/// All whole ones of this journal, those with the latest names first.
[[nodiscard]] std::vector<std::filesystem::path> whole_backups(const std::filesystem::path& journal
);

/// The one with the latest pour.
[[nodiscard]] std::optional<std::filesystem::path> newest_backup(
    const std::filesystem::path& journal
);

/// "20261120T180311Z": now, in a file's name.
[[nodiscard]] std::string utc_stamp();

/// Forces a file's bytes to the disk. Never call it on a database that this process has open:
/// closing the descriptor would drop SQLite's locks. Nothing happens when there is no such file.
void sync_file(const std::filesystem::path& file);

}  // namespace tapline::journal
