// Recognises a copy that somebody has put in a journal's place.
#pragma once

#include <filesystem>

namespace tapline::journal {

/// The file has all the pages that its header counts, and it isn't in WAL mode, so no -wal has to
/// follow it. The agent's own copies are like that. This process must not have the file open:
/// reading it here would drop SQLite's locks.
[[nodiscard]] bool is_whole_copy(const std::filesystem::path& file);

/// The file was created after its lock was last taken or released, so it isn't the one that tapline
/// worked with. False where the file system keeps no creation times. Ask before taking the lock.
[[nodiscard]] bool is_newer_than_its_lock(const std::filesystem::path& real_journal);

}  // namespace tapline::journal
