// Detects another program that uses only some of the three files of an open journal.
//
// SQLite pairs a journal with its -wal and -shm by name. Once one of them is removed, the next
// program makes a new one and shares the others with us, without the locks that keep two writers
// apart (https://sqlite.org/howtocorrupt.html, 2.4 and 2.5).
#pragma once

#include <filesystem>
#include <optional>

#include "agent/journal/file/file_key.hpp"

namespace tapline::journal {

/// What the names of a journal and its companions led to at one moment.
struct JournalKeys {
    std::optional<FileKey> main;
    std::optional<FileKey> wal;
    std::optional<FileKey> shm;
};

[[nodiscard]] JournalKeys keys_of(const std::filesystem::path& journal);

/// Each value also forbids what the one before it forbids.
enum class FileSplit {
    none,
    /// It pairs our journal with another -wal, or our -wal with another journal.
    blocks_checkpoints,
    /// It has a -shm of its own for our -wal, so our next frames would go over its frames.
    blocks_writes,
    /// It has committed to another -wal through our -shm, which no longer describes ours.
    blocks_reads,
};

/// This process has the files of `ours` open.
[[nodiscard]] FileSplit detect_split(const std::filesystem::path& journal, const JournalKeys& ours);

/// Puts an empty file in the place of this -shm. SQLite would give it to a new journal as it is for
/// as long as we have it open.
void withdraw_shm(const std::filesystem::path& journal);

/// Makes the next connection that reads rebuild this -shm from the -wal, as after a crash. This
/// process must have no lock on it.
void invalidate_shm(const std::filesystem::path& journal);

/// storage_busy for blocks_checkpoints and blocks_writes, storage/"replaced" for blocks_reads.
[[nodiscard]] Error split_error(const std::filesystem::path& journal, FileSplit split);

/// Whether the journal and its -wal have lost their last names, so that nobody else can open them.
[[nodiscard]] bool is_deleted(const JournalKeys& ours);

}  // namespace tapline::journal
