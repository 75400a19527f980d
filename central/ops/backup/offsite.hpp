// Copies backups off the machine with the operator's command, and then lets devices prune.
#pragma once

#include <chrono>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "central/ops/backup/copy_command.hpp"
#include "central/ops/backup/store.hpp"
#include "central/ops/backup/work.hpp"
#include "common/error.hpp"

namespace tapline::backup {

struct CopyResult {
    std::vector<std::string> copied;  ///< ids
    std::optional<Error> failure;     ///< why a backup or the database lacks something
};

/// Copies every backup that has no copy yet, the newest first. A failing command ends the run, but
/// a damaged backup is only skipped. It also copies while the database is down; a later run then
/// tells the database. After a change of the command, the newest verified backup is copied again.
[[nodiscard]] CopyResult copy_offsite(
    const Store& store, const Work& work, const CopyOptions& options
);

/// Copies the file of decisions as ID.decisions, where ID is the newest copied backup, and tells
/// the database `home` how that went. Throws as send_file().
void copy_decisions(const Store& store, const pg::ConnectOptions& home, const CopyOptions& options);

/// Copies one backup while its change runs, so that the taps don't wait for the upload and another
/// machine can roll the change back. Without a copy command it does nothing.
class BackgroundCopy {
  public:
    BackgroundCopy(const Store& store, const Work& work, const std::string& id);
    /// Waits up to 30 s for the command. An unfinished or failed copy is only told to Work::say,
    /// and left to the next copy_offsite().
    ~BackgroundCopy();
    BackgroundCopy(const BackgroundCopy&) = delete;
    BackgroundCopy& operator=(const BackgroundCopy&) = delete;

  private:
    Work work_;
    std::atomic<bool> stop_ = false;
    std::future<void> running_;
};

}  // namespace tapline::backup
