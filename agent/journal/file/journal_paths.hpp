// The names of all files that lie beside a journal. Later runs and releases find them by these.
#pragma once

#include <filesystem>
#include <string>

namespace tapline::journal {

/// Only builds names, and touches no file. Give it the path without symbolic links, because that is
/// where SQLite puts its files.
class JournalPaths {
  public:
    explicit JournalPaths(const std::filesystem::path& main) : main_(main.string()) {}

    [[nodiscard]] std::string wal() const { return main_ + "-wal"; }

    [[nodiscard]] std::string shm() const { return main_ + "-shm"; }

    /// SQLite has it only outside WAL mode.
    [[nodiscard]] std::string rollback_journal() const { return main_ + "-journal"; }

    /// One agent at a time works on a journal (file_lock.hpp).
    [[nodiscard]] std::string lock() const { return main_ + ".tapline.lock"; }

    /// Holds space for a full card (reserve.hpp).
    [[nodiscard]] std::string reserve() const { return main_ + ".tapline.reserve"; }

    /// Has the ages of pours, for pruning (retention.hpp).
    [[nodiscard]] std::string ages() const { return main_ + ".tapline.ages"; }

    /// Has central's revisions, for commands without a network (raise.hpp).
    [[nodiscard]] std::string central() const { return main_ + ".tapline.central"; }

    /// Has the state of the last revision order (attempt_record.hpp).
    [[nodiscard]] std::string attempt() const { return main_ + ".tapline.attempt"; }

    /// 0.5.0 listed the sent rows of a program's own table there (old_records.hpp).
    [[nodiscard]] std::string ledger() const { return main_ + ".tapline.source"; }

    /// These three pass facts between the agent and the endpoint (side_files.hpp).
    [[nodiscard]] std::string hold() const { return main_ + ".tapline.hold"; }

    [[nodiscard]] std::string booked() const { return main_ + ".tapline.booked"; }

    [[nodiscard]] std::string failing() const { return main_ + ".tapline.failing"; }

    /// A directory of rows that were cut (oversized_rows.hpp).
    [[nodiscard]] std::string oversized() const { return main_ + ".tapline.oversized"; }

    /// Says that a program has switched WAL mode off (wal_marker.hpp).
    [[nodiscard]] std::string left_wal() const { return main_ + ".tapline-left-wal"; }

    /// Is renamed to the -shm once it is written (split_file_detector.hpp).
    [[nodiscard]] std::string empty_shm() const { return main_ + ".tapline-shm"; }

    /// Has a removed journal's bytes on their way into a backup (unsent_backup.hpp).
    [[nodiscard]] std::string removed_copy() const { return main_ + ".tapline-removed"; }

    /// A directory for trying a user revision (rehearsal_copy.hpp).
    [[nodiscard]] std::string rehearsal() const { return hidden(".tapline-rehearsal"); }

    // A unique ending follows each of these three.
    [[nodiscard]] std::string backup_prefix() const { return main_ + ".tapline-backup-"; }

    [[nodiscard]] std::string damaged_prefix() const { return main_ + ".tapline-damaged-"; }

    [[nodiscard]] std::string copy_prefix() const { return hidden(".tapline-copy-"); }

  private:
    [[nodiscard]] std::string hidden(const char* suffix) const {
        const std::filesystem::path main(main_);
        return (main.parent_path() / ("." + main.filename().string() + suffix)).string();
    }

    std::string main_;
};

}  // namespace tapline::journal
