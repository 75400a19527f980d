// Writes an existing database's schema as its first revision. The SQL is pg_dump's, which covers
// every kind of object.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::setup {

struct Baseline {
    std::string id;  ///< Of its last file. A very large schema needs several.
    std::vector<std::string> files;
};

/// Writes the revision and its snapshot, but only after it has run in a scratch database. `exclude`
/// is the setting schema.exclude. Throws Error{refused, "has_revisions"} if the directory has any,
/// and as backup::run_watched and catalog::make_snapshots.
[[nodiscard]] Baseline write_baseline(
    const pg::ConnectOptions& connect,
    std::vector<std::string> exclude,
    const std::filesystem::path& root
);

}  // namespace tapline::setup
