// What a new server needs besides the dump: roles, settings, certificates, change records and
// revision files. It is stored as <id>.bundle.json, with its secrets sealed to the recovery key.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/ops/backup/recovery_key.hpp"
#include "central/ops/backup/store.hpp"

namespace tapline::backup {

/// Of all files in a bundle together.
inline constexpr std::size_t max_bundled_bytes = std::size_t{256} << 20U;

/// A rebuild leaves this role out, because the continuous copy must be set up anew.
inline constexpr const char* continuous_copy_role = "tapline_copy";

/// The line of Bundle::missing that goes with has_passwords.
inline constexpr const char* missing_passwords_line =
    "the roles' passwords: only a superuser can read them";

struct BundledRole {
    std::string name;
    bool login = false;
    bool superuser = false;
    bool create_db = false;
    bool create_role = false;
    bool inherit = true;
    bool replication = false;
    bool bypass_rls = false;
    std::int64_t connection_limit = -1;
    std::string valid_until{};  ///< a timestamptz; empty: no limit
    std::vector<std::string> member_of{};
    std::vector<std::string> admin_of{};  ///< the part of member_of that has the ADMIN option
    std::vector<std::string> settings{};  ///< "name=value", for all databases
    std::string password_hash{};          ///< secret; empty: none, or unknown
};

enum class FileKind {
    config,     ///< central.toml and its neighbours, such as database_url and recovery.pub
    tls,        ///< ca.pem, ca.key, server.pem and next.key; server.crt is server.pem without key
    named,      ///< a file that a setting names; its name is that setting, such as "page.cert"
    changes,    ///< "c0001/events", "origins/ORIGIN/c0001/events"
    revisions,  ///< "1/app/0002_x.sql"; the number tells several directories apart
};

struct BundledFile {
    FileKind kind = FileKind::config;
    std::string name;    ///< relative and without "..", which reading checks
    std::string origin;  ///< its path on the old server; unchecked, so don't write there
    std::string content;
    bool is_secret = false;
};

struct Bundle {
    std::vector<BundledRole> roles;  ///< all but PostgreSQL's predefined ones
    bool has_passwords = false;      ///< all that a rebuild needs; only a superuser reads hashes
    /// A secret file replaces a public one of the same name when it is unsealed. central.toml has
    /// both forms: the public one lacks comments, URLs, webhooks and commands.
    std::vector<BundledFile> files;
    std::vector<std::string> missing;  ///< what couldn't be included and why, one line each
    std::string sealed_to;             ///< the key's fingerprint; empty: it holds no secrets

    /// nullptr: there is none.
    [[nodiscard]] const BundledFile* find(FileKind kind, const std::string& name) const;
};

/// Without a key, the secrets are left out and listed as missing.
void write_bundle(
    const Store& store, const std::string& id, Bundle bundle, const std::optional<PublicKey>& key
);

/// nullopt: an older release took this backup. Without a key, the result has no secrets. Throws
/// Error{data, "backup_damaged"} and as require_key.
[[nodiscard]] std::optional<Bundle> read_bundle(
    const Store& store, const std::string& id, const std::optional<RecoveryKey>& key = std::nullopt
);

}  // namespace tapline::backup
