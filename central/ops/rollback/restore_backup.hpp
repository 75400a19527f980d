// Restores a backup as a new database that is ready to serve.
#pragma once

#include <string>
#include <vector>

#include "central/ops/backup/restore.hpp"

namespace tapline::change {

struct RestoredBackup {
    bool has_gap = false;            ///< false: the backup has no tapline
    std::vector<std::string> notes;  ///< printable lines: what was created, left out or rejected
    std::string obstacle;            ///< as obstacle_text()
};

/// As backup::restore_database(). It also applies the database's owner, privileges and settings,
/// raises tapline's own schema, ends the hold that the backup was taken in, forgets old reports,
/// and records the gap and the backup itself. All of that, and then target.prepare, is done before
/// the database gets its name, so a kill leaves all or nothing.
[[nodiscard]] RestoredBackup restore_backup(
    const backup::Store& store,
    const backup::Manifest& manifest,
    const backup::Work& work,
    const backup::RestoreTarget& target,
    const std::filesystem::path& decisions_file
);

/// Repeats what it can of the decisions that the database lacks. Returns a note if the file is
/// damaged, which must not keep the bar closed.
[[nodiscard]] std::string restore_decisions(
    pg::Session& restored, const std::filesystem::path& file
);

/// Calls migration::raise_own_schema() as the owner of tapline's tables, who must own the new ones
/// too. Returns a line for the operator if it has applied revisions, and otherwise "".
[[nodiscard]] std::string raise_restored_copy(pg::ConnectOptions copy);

/// Says why central wouldn't settle in this database, and what to run. Returns "" if the gate
/// passes, or tapline isn't installed.
[[nodiscard]] std::string obstacle_text(pg::Session& session);

}  // namespace tapline::change
