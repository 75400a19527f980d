// <id>.sealed, the form in which a backup leaves the machine: all its files in one, encrypted to
// the recovery key. docs/reference/backups.md describes the format.
#pragma once

#include <filesystem>
#include <vector>

#include "central/ops/backup/recovery_key.hpp"
#include "central/ops/backup/store.hpp"

namespace tapline::backup {

inline constexpr const char* archive_suffix = ".sealed";

/// Returns the manifest as it was archived. Throws Error{data, "backup_damaged"} if the dump no
/// longer matches it, and Error{storage | storage_full}.
Manifest write_archive(
    const Store& store, const std::string& id, const PublicKey& key, const std::filesystem::path& to
);

/// Reads only the beginning, but notices a file that was cut short. Manifest::settings stays empty.
/// Throws Error{data, "backup_damaged"} and as require_key.
[[nodiscard]] Manifest read_archive_manifest(
    const std::filesystem::path& archive, const RecoveryKey& key
);

/// Makes it an ordinary backup in `store`, which counts as copied. It can be repeated after a kill.
/// Throws as read_archive_manifest, and Error{storage | storage_full}.
Manifest extract_archive(
    const std::filesystem::path& archive, const RecoveryKey& key, const Store& store
);

}  // namespace tapline::backup
