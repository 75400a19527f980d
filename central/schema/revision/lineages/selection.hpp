// Which revision files a command works on, and where they are.
#pragma once

#include "central/schema/revision/lineages/lineage_set.hpp"

namespace tapline::revision {

/// Where commands write revisions and snapshots unless --dir is given.
inline constexpr const char* default_source_directory = "migrations/postgres";

struct LineageSelection {
    std::string lineage;    ///< The value of --lineage; empty selects both.
    std::string directory;  ///< The value of --dir; empty selects the built-in files.

    [[nodiscard]] std::optional<std::filesystem::path> root() const;
    /// Throws Error{usage, "unknown_lineage"}.
    [[nodiscard]] std::optional<LineageName> only() const;
};

/// Whether the directory has a folder `app` or `tapline`. Otherwise it holds one lineage itself.
[[nodiscard]] bool has_lineage_folders(const std::filesystem::path& root);

/// Returns the directory of a lineage's files. Throws Error{usage, "no_directory"}.
[[nodiscard]] std::filesystem::path lineage_directory(
    const std::string& directory, LineageName name
);

/// Returns the files that look like revisions but aren't loaded, relative to `root`.
[[nodiscard]] std::vector<std::string> ignored_sql_files(const std::filesystem::path& root);

}  // namespace tapline::revision
