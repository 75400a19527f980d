// Damaged files of a journal, kept beside it in FILE.tapline-damaged-<UTC>/, and the marker files
// that record the progress of their salvage (docs/reference/salvage.md).
#pragma once

#include <filesystem>
#include <optional>
#include <vector>

#include "agent/journal/file/file_lock.hpp"
#include "common/error.hpp"

namespace tapline::journal {

/// One that isn't taken yet.
[[nodiscard]] std::filesystem::path damaged_name(const std::filesystem::path& journal);
/// All of them, the oldest first.
[[nodiscard]] std::vector<std::filesystem::path> damaged_directories(
    const std::filesystem::path& journal
);

/// Where frames of the -wal have wrong checksums: copies it to such a directory, marked and synced.
/// SQLite's next commit goes over what stands behind the first of them. nullopt: they add up, or
/// such a directory has this -wal and the file beside it already. The caller has the journal's
/// lock. Throws storage_full, storage.
[[nodiscard]] std::optional<std::filesystem::path> save_broken_frames(
    const std::filesystem::path& journal
);

/// Pours in it may be missing in the journal. All three throw storage/"io_error".
void mark_waiting(const std::filesystem::path& directory);
/// None is missing any more.
void mark_done(const std::filesystem::path& directory);
[[nodiscard]] bool is_done(const std::filesystem::path& directory);
/// It couldn't be done now: the journal serves without it, and a start after a day tries again.
void postpone(const std::filesystem::path& directory);

/// It holds a -wal alone.
[[nodiscard]] bool has_frames_only(const std::filesystem::path& directory);
/// Of those that hold a -wal alone and are done, only the newest few stay.
void remove_old_frames(const std::filesystem::path& journal);
/// A kill on the way leaves nothing that looks like such a directory.
void remove_damaged(const std::filesystem::path& journal, const std::filesystem::path& directory);

enum class Waiting { due, all };

/// due: without those that were put off, or that nobody could mark as done.
[[nodiscard]] std::vector<std::filesystem::path> waiting_directories(
    const std::filesystem::path& journal, Waiting which
);

// What is looked at before a journal is opened whose last holder was killed or lost power, or whose
// tap went on after it.

/// Returns `file`. Before SQLite looks at its -wal: SQLite drops every commit behind a broken frame
/// and writes the next one over them. Throws storage_corrupt/"damaged" then, and keeps the lock's
/// mark. Nothing is read where nobody wrote since
/// a clean stop.
[[nodiscard]] const std::filesystem::path& after_last_stop(
    const std::filesystem::path& file, FileLock& lock
);

}  // namespace tapline::journal
