// Chooses and opens the backup that a server is rebuilt from.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "central/ops/backup/bundle.hpp"
#include "central/ops/rebuild/progress.hpp"
#include "central/ops/rebuild/storage.hpp"

namespace tapline::rebuild {

struct SourceRequest {
    Storage storage;  ///< of archives or plain backups
    std::optional<backup::RecoveryKey> key;
    std::string id;        ///< empty: the newest
    std::string database;  ///< preferred if the directory has backups of several
};

struct Source {
    backup::Store store;
    backup::Manifest manifest;
    backup::Bundle bundle{};  ///< empty if an older release took the backup
    std::vector<std::string> notes{};
    std::optional<std::string> decisions{};  ///< the text of the newest file of decisions

    /// Whether devices have enrolled, so that central is useless without its certificates.
    [[nodiscard]] bool needs_certificates() const;
};

/// An archive is unpacked into `backups`. It never passes over an unreadable newer backup, because
/// devices may have pruned by that one. Throws Error{usage, "unknown_backup" | "ambiguous_database"
/// | "recovery_key" | "wrong_recovery_key"}, Error{data, "backup_damaged" | "tables_missing"} and
/// as Storage.
[[nodiscard]] Source open_source(
    const SourceRequest& request, const std::filesystem::path& backups
);

/// Throws Error{data, "tables_missing"} with `advice` if both are at the same revisions, and
/// `restored` lacks a table of `reference`.
void require_same_tables(
    const backup::Manifest& restored, const backup::Manifest& reference, const std::string& advice
);

/// Whether there is a later backup than the restored one that the rebuilt database didn't take.
[[nodiscard]] bool has_later_backup(const SourceRequest& request, const Progress& restored);

}  // namespace tapline::rebuild
