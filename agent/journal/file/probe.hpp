// Checks whether a file that tapline doesn't manage is a journal.
#pragma once

#include <filesystem>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

/// True: an SQLite file with a table `pours`, in it or in its -wal. It isn't opened as a journal:
/// no lock is taken, nothing is made or repaired beside it, and whoever may read it may ask. A file
/// that can't be read, or is no database, holds none. Only a process that has no journal open may
/// call it (SQLite, howtocorrupt.html 2.2).
[[nodiscard]] bool holds_pours(const std::filesystem::path& file);

/// The same of a journal that was adopted, as far as its -wal has been copied back.
[[nodiscard]] bool is_adopted(const std::filesystem::path& file);
/// Of one that is open, with its -wal.
[[nodiscard]] bool is_adopted(Database& database);

}  // namespace tapline::journal
