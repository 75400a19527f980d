// Reads what goes into a bundle from the database's server and from this machine.
#pragma once

#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ops/backup/bundle.hpp"
#include "central/ops/backup/offsite.hpp"

namespace tapline::backup {

struct SourceFile {
    FileKind kind = FileKind::config;
    std::string name;  ///< in the bundle
    std::filesystem::path path;
    bool is_secret = true;
    bool is_expected = false;  ///< its absence is reported
};

/// Where this server keeps its files. An empty path is skipped.
struct Sources {
    std::filesystem::path config;
    std::filesystem::path public_key;
    std::vector<SourceFile> files;
    std::string database_url;  ///< stored if `files` yields no database_url
    std::filesystem::path changes;
    std::vector<std::filesystem::path> revisions;
    std::vector<std::string> missing;  ///< the first lines of Bundle::missing
    std::string missing_certificates;  ///< another one, if any device has a certificate
    CopyOptions copy;
    /// Returns what else a complete-looking bundle lacks for a rebuild; may be empty.
    std::function<std::vector<std::string>(const Bundle& unsealed, bool has_devices)> check{};
};

/// What can't be read or exceeds `max_bytes` is listed as missing, because a backup of the database
/// alone is far better than none.
[[nodiscard]] Bundle collect_files(
    const Sources& sources, std::size_t max_bytes = max_bundled_bytes
);

/// Collects files and roles, and writes the bundle of that backup.
void store_bundle(
    const Store& store, const std::string& id, pg::Session& session, const Sources& sources
);

}  // namespace tapline::backup
