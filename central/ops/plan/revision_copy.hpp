// A copy of a change's revision files inside its record, for a machine without the checkout.
//
//   DIR/c0007/revisions.json   {"format": 1, "files": {"app/r1_note.sql": "…"},
//                               "journal": {"format": 1, "files": {"journal/r2_glass.sql": "…"}}}
//   DIR/revisions/c0007/       the same files, unpacked on demand; safe to delete
//   DIR/revisions/deployed/    what `deploy --recorded` has put together, listed in deployed.json
//
// The journals' files are a member of their own.
#pragma once

#include <filesystem>
#include <map>
#include <optional>
#include <string>

#include "central/ops/plan/plan.hpp"

namespace tapline::change {

using TextsByName = std::map<std::string, std::string>;

/// Adds the copy to the files of an event. Built-in revisions and uncommitted ones are left out,
/// so a copy needs no git repository to pass the gate `files`.
[[nodiscard]] TextsByName with_revisions(const Plan& plan, TextsByName event_files = {});

[[nodiscard]] bool has_recorded_revisions(const Record& record);

/// Returns the unpacked directory, or nullopt if the record has no intact copy in a known format.
/// Needs no Lock. Throws Error{storage | storage_full} if it can't write.
[[nodiscard]] std::optional<std::filesystem::path> unpack_revisions(const Record& record);

/// Reads the files that a copy would hold. Their names are relative to the directory.
[[nodiscard]] TextsByName read_revision_tree(const std::filesystem::path& directory);

/// Writes files that come from records or from the database into DIR/revisions/deployed, and
/// returns that. Throws as unpack_revisions(), and Error{refused, "copy_edited"} if that would
/// overwrite somebody's work.
[[nodiscard]] std::filesystem::path unpack_deployed(
    const std::filesystem::path& changes_directory, const TextsByName& files
);

/// Whether one of these two functions made this directory, and nobody has edited it since.
[[nodiscard]] bool is_unpacked_copy(const std::filesystem::path& directory);

}  // namespace tapline::change
