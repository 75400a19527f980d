// Takes a backup in pg_dump's custom format and, from the same snapshot, records the values that a
// restored copy must match.
#pragma once

#include <string>

#include "central/ops/backup/store.hpp"
#include "central/ops/backup/work.hpp"

namespace tapline::backup {

struct TakeOptions {
    std::string who;
    std::string change;  ///< taken inside this change; empty: by itself
    std::string note;
    /// A dump for a rehearsal. It gets no manifest file, and the database doesn't record it.
    bool is_trial = false;
    std::vector<std::string> without_rows{};  ///< tables of a trial, named as in TableSums
};

/// The bar goes on meanwhile; DDL waits for the end. The cursors of all journals are written down
/// first (central/ingest/fleet/backups.hpp), so that verifying it lets devices prune; a database that
/// tapline hasn't adopted has none. A kill leaves files that count as no backup. Throws as
/// run_watched and pg::Session.
[[nodiscard]] Manifest take(const Store& store, const Work& work, const TakeOptions& options);

/// The tables and sequences whose rows pg_dump couldn't read with the session's role.
[[nodiscard]] std::vector<std::string> unreadable_tables(pg::Session& session);

/// Manifest::heads, as they are now.
[[nodiscard]] std::string heads_of(pg::Session& session);

/// SHA-256, hex. Throws Error{storage, "read_file"}.
[[nodiscard]] std::string file_digest(const std::filesystem::path& file);

}  // namespace tapline::backup
