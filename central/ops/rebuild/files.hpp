// Decides where a backup's files go on the new machine, and writes them. Only the operator chooses
// directories: a path in the backup, even one in its central.toml, is never written to.
#pragma once

#include <array>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "central/db/pg/url.hpp"
#include "central/ops/rebuild/source.hpp"
#include "central/ops/setup/problem.hpp"

namespace tapline::rebuild {

/// The settings that name a file. It is restored beside central.toml, under the setting's name.
inline constexpr std::array file_settings{
    "tls.cert", "tls.key", "tls.ca", "tls.ca_key", "page.cert", "page.key", "page.proxy_ca"};

struct Layout {
    std::filesystem::path config;
    std::filesystem::path tls;
    std::filesystem::path backups;
    std::filesystem::path changes;
    std::filesystem::path revisions;
    bool is_packaged = false;  ///< systemd hands the keys and URLs to the service

    [[nodiscard]] std::filesystem::path beside_config(const std::string& name) const {
        return config.parent_path() / name;
    }
};

enum class Readers { owner, service, everybody };

/// What to do if the file exists with other contents.
enum class Existing {
    refuse,
    keep,
    keep_if_longer,  ///< a record that has grown since
    replace,
};

struct PlannedFile {
    std::string content;
    Readers readers = Readers::owner;
    Existing existing = Existing::refuse;
};

struct FilePlan {
    std::map<std::filesystem::path, PlannedFile> files;
    std::map<std::string, std::string> logins;  ///< the roles in central's URLs, with passwords
    std::vector<std::string> notes;
    std::vector<std::string> dropped_settings;  ///< that an existing central.toml would override

    /// What the file will contain afterwards; nullopt if it won't exist.
    [[nodiscard]] std::optional<std::string> content(const std::filesystem::path& file) const;
};

/// Only reads. `server` leads to the new PostgreSQL. An empty `listen` keeps the backup's.
[[nodiscard]] FilePlan plan_files(
    const Source& source,
    const Layout& layout,
    const pg::DatabaseUrl& server,
    const std::string& listen
);

/// Adds a problem for the files and settings that are in the way.
void check_conflicts(const FilePlan& plan, setup::Problems& problems);

/// Each file is written atomically, and repeating it is safe.
void write_files(const FilePlan& plan, const Layout& layout);

}  // namespace tapline::rebuild
