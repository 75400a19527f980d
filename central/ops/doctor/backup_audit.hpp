// Finds out whether the verified backups of one directory still exist, and are intact. Blocking.
#pragma once

#include <filesystem>
#include <map>

#include "central/db/pg/session.hpp"
#include "central/ops/backup/store.hpp"
#include "central/ops/health/server_state.hpp"

namespace tapline::central_doctor {

using Backups = std::vector<health::VerifiedBackup>;

/// For want of the database's list: those that have a manifest here, the newest first.
[[nodiscard]] Backups backups_in(const std::filesystem::path& directory);

/// Compares sizes, and the digest of each dump that was written to after its verification.
class BackupAudit {
  public:
    struct Depth {
        std::size_t newest_digests = 0;  ///< these are compared in any case
        std::int64_t max_digest_bytes = INT64_MAX;
    };

    BackupAudit(const std::string& directory, Depth depth);

    /// Returns the list with the present state of those that are, or were, in this directory.
    /// Throws filesystem_error if this user may not look.
    [[nodiscard]] Backups inspect(Backups backups);

    /// Inspects the database's backups, and stores what has changed. Devices may then no longer
    /// prune what only a lost backup held.
    void record(pg::Session& session);

  private:
    [[nodiscard]] std::string fault_of(const health::VerifiedBackup& backup, bool wants_digest);

    std::filesystem::path directory_;
    Depth depth_;
    /// By id: the dump's time of modification when it was hashed, and whether it was intact.
    std::map<std::string, std::pair<std::filesystem::file_time_type, bool>> digests_;
};

}  // namespace tapline::central_doctor
