// The lock that allows only one agent per journal.
#pragma once

#include <filesystem>
#include <string>

#include "common/system/file_descriptor.hpp"

namespace tapline::journal {

/// flock on `<real path>.tapline.lock`, made with the journal's owner and mode. The kernel drops it
/// when the process dies, so the file may stay. Lives on a file of its own because opening the
/// journal with plain I/O would drop SQLite's locks on it.
class FileLock {
  public:
    /// Throws refused/"locked" naming the process that has it, "write_protected".
    explicit FileLock(const std::filesystem::path& journal);
    ~FileLock();
    FileLock(const FileLock&) = delete;
    FileLock& operator=(const FileLock&) = delete;

    /// Whoever had it last died with it: by SIGKILL, by a power cut. The lock file holds the
    /// holder's process id while it is held, and size and time of the -wal after a clean end;
    /// nothing is written in between.
    [[nodiscard]] bool left_behind() const noexcept { return left_behind_; }

    /// Somebody wrote the -wal after a clean end.
    [[nodiscard]] bool wal_moved() const noexcept { return wal_moved_; }

    /// The next holder shall hear the same.
    void keep_mark() noexcept { keep_mark_ = true; }

  private:
    std::string wal_;
    FileDescriptor descriptor_;
    bool left_behind_ = false;
    bool wal_moved_ = false;
    bool keep_mark_ = false;
};

}  // namespace tapline::journal
