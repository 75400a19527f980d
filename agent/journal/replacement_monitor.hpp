// Notices that an open journal or its -wal was removed or replaced, saves the unsent pours, and
// decides when the agent may leave the old file.
#pragma once

#include <chrono>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "agent/journal/file/opened_files.hpp"
#include "agent/journal/pours/cursor.hpp"
#include "agent/journal/pours/witness.hpp"
#include "agent/journal/unsent_backup.hpp"

namespace tapline::journal {

enum class FileState {
    in_place,
    draining,  ///< the file is displaced, but its pours can be sent only while it stays open
    reopen
};

class ReplacementMonitor {
  public:
    /// These outlive the monitor.
    struct OpenJournal {
        Database& database;
        Rows& rows;
        Cursor& cursor;
        Witness& witness;
    };

    /// `name` is the path as it was given, perhaps through symbolic links. `key` is the file that
    /// it led to before the journal was opened.
    ReplacementMonitor(
        const OpenJournal& journal, std::filesystem::path name, std::optional<FileKey> key
    );

    /// Only the holder of the journal's lock may copy a removed -wal back.
    void set_checkpoint(std::function<void()> checkpoint) { checkpoint_ = std::move(checkpoint); }

    void set_spare_directory(const std::filesystem::path& directory) {
        unsent_.set_spare_directory(directory);
    }

    [[nodiscard]] FileState poll();

    [[nodiscard]] bool is_displaced() const { return files_.is_displaced(); }

    /// Returns and throws as UnsentBackup::save().
    [[nodiscard]] std::string save_unsent(Seq acked);

  private:
    void finish_checkpoint_of_removed_wal();
    void save_removed(Seq acked);
    bool sends_last_pours(Seq acked);
    bool follows_link(bool all_sent);

    Database& database_;
    Rows& rows_;
    Cursor& cursor_;
    Witness& witness_;
    std::filesystem::path name_;
    OpenedFiles files_;
    UnsentBackup unsent_;
    std::function<void()> checkpoint_;
    std::optional<std::chrono::steady_clock::time_point> closed_by_tap_at_;
    bool removal_logged_ = false;
    bool link_logged_ = false;
};

}  // namespace tapline::journal
