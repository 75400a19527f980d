// Puts the bar's revision files together without its checkout: PostgreSQL's from the change
// records, and the journals' from the database, which has published them.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ops/plan/revision_copy.hpp"

namespace tapline::deploy {

/// A change that the restored database never saw is ended by an event `abandoned` with this member.
/// Unlike a cancelled one, it is meant to be deployed again.
inline constexpr const char* lost_in_restore_key = "lost_in_restore";

struct RecordedFiles {
    /// Empty if the bar has no revisions of its own. They reach further than the database if it has
    /// lost a deployment that a record remembers.
    change::TextsByName files{};
    /// The database's heads of the lineage app, if no record has their files. `files` is then
    /// empty.
    std::vector<std::string> unrecorded_heads{};
    /// `files` then still has the revisions that the undo takes back, and must not be deployed.
    bool is_undo_unfinished = false;
};

/// Reads the records of this directory and of the origins that it mirrors. It passes over damaged
/// ones, and unpacks those that it compares with the database.
[[nodiscard]] RecordedFiles find_recorded_files(
    pg::Session& session, const std::filesystem::path& changes_directory
);

/// Writes them into a directory that `deploy` accepts without git. Returns "" if there are none.
/// Throws Error{refused, "unrecorded_revision"}, and as change::unpack_deployed().
[[nodiscard]] std::string unpack_recorded_files(
    const RecordedFiles& found, const std::filesystem::path& changes_directory
);

/// Throws Error{refused, "undo_lost"} if a restore has brought back a change that was rolled back.
void refuse_lost_undo(pg::Session& session, const std::filesystem::path& changes_directory);

}  // namespace tapline::deploy
