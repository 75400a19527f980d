// The directory with backups: <id>.dump (pg_dump's custom format), <id>.catalog.json (the schema
// when it was taken), <id>.json (manifest.hpp) and others that begin with <id>. Mode 0700: it holds
// what guests drank.
#pragma once

#include <chrono>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "central/ops/backup/manifest.hpp"

namespace tapline::backup {

class Store {
  public:
    /// Makes the directory where it is missing. Throws as make_secret_directory.
    explicit Store(const std::filesystem::path& directory);

    [[nodiscard]] std::filesystem::path dump(const std::string& id) const;
    [[nodiscard]] std::filesystem::path catalog(const std::string& id) const;
    /// The files of a backup besides its manifest.
    [[nodiscard]] std::vector<std::filesystem::path> parts(const std::string& id) const;
    /// Sets Manifest::copied_at for later reads. `copied` is the manifest that the copy holds.
    void mark_copied(const Manifest& copied, bool has_arrived) const;

    /// Puts the manifest in place, whole and synced: from now on it is a backup.
    void write(const Manifest& manifest) const;
    /// Throws Error{usage, "unknown_backup"}; as parse_manifest.
    [[nodiscard]] Manifest read(const std::string& id) const;
    /// The newest first. One that can't be read is left out and told to `unreadable`.
    [[nodiscard]] std::vector<Manifest> list(std::vector<std::string>* unreadable = nullptr) const;
    /// Whether its dump exists and has the right size.
    [[nodiscard]] bool has_dump(const Manifest& manifest) const;
    /// Of that database, verified, the newest; nullopt: none. heads: taken where it was at these.
    [[nodiscard]] std::optional<Manifest> newest_verified(
        const std::string& cluster,
        const std::string& database,
        const std::optional<std::string>& heads = std::nullopt
    ) const;

    /// The manifest first: a kill between leaves files that count as no backup.
    void remove(const std::string& id) const;
    /// What killed runs left: parts of dumps, and dumps without a manifest, that nobody has written
    /// to for a day.
    void sweep() const;

    [[nodiscard]] const std::filesystem::path& directory() const noexcept { return directory_; }

  private:
    std::filesystem::path directory_;
};

struct Retention {
    std::chrono::hours keep{24 * 30};
    /// The newest verified ones of each database stay whatever their age.
    std::size_t least = 3;
    bool until_copied = false;  ///< a backup stays until it has been copied off the machine
};

enum class KeepReason { newest_verified, awaits_copy, rollback };

/// The backups that outlast Retention::keep, by id. `all` is as Store::list gives it. A change's
/// backup is needed for a year. Pure.
[[nodiscard]] std::map<std::string, KeepReason> needed_backups(
    const std::vector<Manifest>& all, const Retention& retention, std::chrono::sys_seconds now
);

/// The ids of the others that are too old. Pure.
[[nodiscard]] std::vector<std::string> expired(
    const std::vector<Manifest>& all, const Retention& retention, std::chrono::sys_seconds now
);

/// Seconds of "20261120T031500-9f3c2a10"; nullopt: no id.
[[nodiscard]] std::optional<std::chrono::sys_seconds> begun_at(const std::string& id);

}  // namespace tapline::backup
