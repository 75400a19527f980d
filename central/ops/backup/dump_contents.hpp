// Chooses what goes into a dump, and what is restored from it.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "central/db/pg/exclusions.hpp"
#include "central/ops/backup/manifest.hpp"
#include "common/system/file_descriptor.hpp"

namespace tapline::backup {

/// Returns what pg_restore prints for options that need no server, such as "--list". Throws
/// Error{pg, "program_failed"}, and as run_child().
[[nodiscard]] std::string read_dump(
    const std::filesystem::path& programs,
    const std::filesystem::path& dump,
    const std::vector<std::string>& options
);

/// pg_dump's options for the excluded schemas and tables.
[[nodiscard]] std::vector<std::string> exclude_options(
    pg::Session& session, const pg::Exclusions& excluded
);

/// Finds Manifest::skipped_entries. The session must have only pg_catalog in its path. Throws as
/// read_dump.
[[nodiscard]] std::set<int> find_skipped_entries(
    pg::Session& session,
    const pg::Exclusions& excluded,
    const std::filesystem::path& programs,
    const std::filesystem::path& dump
);

/// Their ids in the table of contents. Throws as read_dump.
[[nodiscard]] std::set<int> find_foreign_key_entries(
    const std::filesystem::path& programs, const std::filesystem::path& dump
);

/// Adds a list to pg_restore's `options`, if entries or `extensions` must be skipped. The result
/// holds that list in memory, so that a kill leaves no file.
[[nodiscard]] FileDescriptor select_contents(
    const std::filesystem::path& programs,
    const std::filesystem::path& dump,
    const Manifest& manifest,
    const std::vector<std::string>& extensions,
    std::vector<std::string>& options
);

}  // namespace tapline::backup
