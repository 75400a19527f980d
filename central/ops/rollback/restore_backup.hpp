// Restores a backup as a new database that is ready to serve.
#pragma once

#include <string>
#include <vector>

#include "central/ops/backup/restore.hpp"

namespace tapline::change {

struct RestoredBackup {
    bool has_gap = false;            ///< false: the backup is older than t0012_gaps
    std::vector<std::string> notes;  ///< printable lines: what was created, left out or rejected
};

/// As backup::restore_database(). It also applies the database's owner, privileges and settings,
/// ends the hold that the backup was taken in, forgets old reports, and records the gap and the
/// backup itself. All of that, and then target.prepare, is done before the database gets its name,
/// so a kill leaves all or nothing.
[[nodiscard]] RestoredBackup restore_backup(
    const backup::Store& store,
    const backup::Manifest& manifest,
    const backup::Work& work,
    const backup::RestoreTarget& target
);

}  // namespace tapline::change
