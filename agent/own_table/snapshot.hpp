// Reads a program's SQLite file without a lock, because a reader's lock fails a writer that has no
// busy timeout. A reading counts only if the file's state shows that no write overlapped it.
#pragma once

#include <array>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>

#include "agent/journal/file/database.hpp"

namespace tapline::own_table {

/// It differs after each commit, except within the resolution of the file system's times.
struct FileState {
    struct Part {
        std::array<std::int64_t, 4> inode_size_and_time{};
        std::string header;
        bool operator==(const Part&) const = default;
    };

    enum class Obstacle { none, missing, being_written, hot_journal, hidden_wal };

    Part main;
    Part wal;
    Obstacle obstacle = Obstacle::none;
    int open_errno = 0;

    bool operator==(const FileState&) const = default;
};

/// Don't call these two while this process has the file open as an ordinary database, because
/// closing a descriptor drops that connection's locks.
[[nodiscard]] FileState state_of(const std::filesystem::path& file);

/// Calls `read` with the file as of one commit. The caller must discard what `read` has seen or
/// done if this throws: Error{storage_busy, "overlapped"} if a write came between, else the cause.
void read_snapshot(
    const std::filesystem::path& file, const std::function<void(journal::Database&)>& read
);

/// Repeats `attempt` while a write overlaps it, for about a second. Each time it halves `rows`,
/// which grows back to `max_rows` with later successes.
void retry_overlapped(
    std::int64_t& rows, std::int64_t max_rows, const std::function<void()>& attempt
);

/// Both in one, for a reading that takes only a moment.
void read_whole(
    const std::filesystem::path& file, const std::function<void(journal::Database&)>& read
);

}  // namespace tapline::own_table
