#include "central/ops/backup/collect.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <map>

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/pg/url.hpp"
#include "common/config_filter.hpp"
#include "common/error.hpp"
#include "common/net/pki.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::backup {

namespace fs = std::filesystem;

namespace {

constexpr std::string_view bundled_roles_sql = R"sql(
SELECT rolname, rolcanlogin, rolsuper, rolcreatedb, rolcreaterole, rolinherit, rolreplication, rolbypassrls,
    rolconnlimit, to_json(rolvaliduntil) #>> '{}'
FROM pg_roles WHERE rolname !~ '^pg_'
)sql";
// From PostgreSQL 16 on, each grantor has a row, and one may allow nothing but administration.
constexpr std::string_view bundled_members_sql = R"sql(
SELECT pg_get_userbyid(m.member), pg_get_userbyid(m.roleid), bool_or(m.admin_option) FROM pg_auth_members m
WHERE NOT to_jsonb(m) @> '{"inherit_option": false, "set_option": false}' GROUP BY 1, 2 ORDER BY 1, 2
)sql";
constexpr std::string_view bundled_settings_sql = "SELECT rolname, unnest(rolconfig) FROM pg_roles";
constexpr std::string_view reads_passwords_sql =
    "SELECT has_table_privilege('pg_authid', 'SELECT')";
constexpr std::string_view bundled_passwords_sql = "SELECT rolname, rolpassword FROM pg_authid";

std::vector<std::string> logins_in_urls(const Bundle& bundle) {
    std::vector<std::string> users;
    for (const char* name : {"database_url", "page_database_url"}) {
        try {
            if (const BundledFile* file = bundle.find(FileKind::config, name)) {
                users.push_back(pg::parse_database_url(file->content, name).user);
            }
        } catch (const Error&) {
            continue;  // Sources::check reports an invalid URL.
        }
    }
    return users;
}

void collect_roles(pg::Session& session, Bundle& bundle) {
    std::map<std::string, BundledRole> roles;
    const auto role_of = [&roles](const pg::Row& row) { return &roles[std::string(row.text(0))]; };
    for (const pg::Row row : session.run(bundled_roles_sql)) {
        BundledRole& role = *role_of(row);
        pg::decode_into(
            row,
            role.name,
            role.login,
            role.superuser,
            role.create_db,
            role.create_role,
            role.inherit,
            role.replication,
            role.bypass_rls,
            role.connection_limit,
            role.valid_until
        );
    }
    for (const pg::Row row : session.run(bundled_members_sql)) {
        role_of(row)->member_of.emplace_back(row.text(1));
        if (row.boolean(2)) {
            role_of(row)->admin_of.emplace_back(row.text(1));
        }
    }
    for (const pg::Row row : session.run(bundled_settings_sql)) {
        role_of(row)->settings.emplace_back(row.text(1));
    }
    const bool reads_passwords = session.boolean(reads_passwords_sql);
    if (reads_passwords) {
        for (const pg::Row row : session.run(bundled_passwords_sql)) {
            role_of(row)->password_hash = row.text(1);
        }
    }
    // A new server has superusers of its own, and a rebuild takes central's logins from its URLs.
    const std::vector<std::string> own = logins_in_urls(bundle);
    bundle.has_passwords = reads_passwords || std::ranges::all_of(roles, [&own](const auto& entry) {
                               const BundledRole& role = entry.second;
                               return !role.login || role.superuser ||
                                      role.name == continuous_copy_role ||
                                      std::ranges::contains(own, role.name);
                           });
    if (!bundle.has_passwords) {
        bundle.missing.emplace_back(missing_passwords_line);
    }
    for (auto& [name, role] : roles) {
        if (!role.name.empty()) {  // the later queries also return predefined roles
            bundle.roles.push_back(std::move(role));
        }
    }
}

/// In descending order, and without links.
std::vector<fs::path> subdirectories(const fs::path& directory) {
    std::vector<fs::path> found = list_directory(directory);
    std::erase_if(found, [](const fs::path& path) {
        std::error_code ignored;
        return !fs::is_directory(fs::symlink_status(path, ignored));
    });
    std::sort(found.rbegin(), found.rend());
    return found;
}

class FileCollector {
  public:
    FileCollector(Bundle& bundle, std::size_t max_bytes) : bundle_(bundle), max_bytes_(max_bytes) {}

    /// Turns the step's failure into a line of Bundle::missing.
    template <typename Step>
    void attempt(const fs::path& subject, const Step& step) {
        try {
            if (!subject.empty()) {
                step();
            }
        } catch (const Error& failure) {
            report(subject, failure.what());
        }
    }

    void add_config(const fs::path& path) {
        if (const auto text = read_file_if_exists(path)) {
            const std::string open = filtered_config(*text, is_public_setting);
            bundle_.files.push_back({FileKind::config, "central.toml", path, open, false});
            bundle_.files.push_back({FileKind::config, "central.toml", path, *text, true});
        }
    }

    void add_file(const SourceFile& source) {
        auto text = try_read_file(source.path, max_bytes_ - used_bytes_);
        if (!text) {
            if (errno != ENOENT || source.is_expected) {
                report(source.path, std::strerror(errno));
            }
            return;
        }
        used_bytes_ += text->size();
        // An operator's PEM file may hold a key beside the certificates.
        const bool is_secret =
            source.is_secret || text->find("PRIVATE KEY-----") != std::string::npos;
        bundle_.files.push_back({source.kind, source.name, source.path, std::move(*text), is_secret}
        );
    }

    /// It tells a rebuild without secrets which names the server had.
    void add_server_certificate() {
        if (const BundledFile* server = bundle_.find(FileKind::tls, "server.pem")) {
            BundledFile chain{FileKind::tls, "server.crt", server->origin, "", false};
            for (const auto& certificate : pki::Certificate::all_from_pem(server->content)) {
                chain.content += certificate.pem();
            }
            bundle_.files.push_back(std::move(chain));
        }
    }

    /// plan/record_sync.hpp describes the folders.
    void add_changes(const fs::path& root) {
        add_chain(root, root);
        for (const fs::path& folder : subdirectories(root)) {
            if (folder.filename() == "origins" || folder.filename() == "replaced") {
                for (const fs::path& chain : subdirectories(folder)) {
                    add_chain(root, chain);
                }
            }
        }
    }

    /// Reads no deeper than the commands do, since the directory may be a whole checkout.
    void add_revisions(const fs::path& root, std::size_t number) {
        std::error_code ignored;
        if (!fs::is_directory(root, ignored)) {
            report(
                root,
                "this user can't read these revision files; see `revisions` in "
                "docs/reference/backups.md"
            );
            return;
        }
        for (const char* folder : {"", "app/", "tapline/", "journal/", "rules/"}) {
            if (!fs::is_directory(root / folder, ignored)) {
                continue;
            }
            for (const fs::path& file : list_directory(root / folder)) {
                if (file.extension() == ".sql" && fs::is_regular_file(file, ignored)) {
                    const auto name =
                        fmt::format("{}/{}{}", number, folder, file.filename().string());
                    add_file({FileKind::revisions, name, file, false});
                }
            }
        }
    }

  private:
    void report(const fs::path& subject, const std::string& reason) {
        bundle_.missing.push_back(subject.string() + ": " + reason);
    }

    /// The newest comes first, because its first line refers to lines of the earlier ones.
    void add_chain(const fs::path& root, const fs::path& chain) {
        for (const fs::path& change : subdirectories(chain)) {
            if (change.filename().string().starts_with('c')) {
                attempt(change, [&] { add_change(change, change.lexically_relative(root)); });
            }
        }
    }

    /// A change may be running. Its files are read again if it has added an event meanwhile.
    void add_change(const fs::path& change, const fs::path& name) {
        constexpr int max_reads = 5;
        const std::size_t files_before = bundle_.files.size();
        const std::size_t bytes_before = used_bytes_;
        for (int reads = 0; reads < max_reads; ++reads) {
            bundle_.files.resize(files_before);
            used_bytes_ = bytes_before;
            std::error_code error;
            const auto event_bytes = fs::file_size(change / "events", error);
            if (error == std::errc::no_such_file_or_directory) {
                return;
            }
            for (const fs::path& file : list_directory(change)) {
                // Links are skipped: root may take the backup, and the service writes here.
                if (fs::is_regular_file(fs::symlink_status(file, error)) &&
                    file.extension() != ".new") {
                    add_file({FileKind::changes, name / file.filename(), file, false});
                }
            }
            if (event_bytes == fs::file_size(change / "events", error)) {
                return;
            }
        }
        report(change, "its newest events were written during the backup");
    }

    Bundle& bundle_;
    std::size_t max_bytes_;
    std::size_t used_bytes_ = 0;
};

}  // namespace

Bundle collect_files(const Sources& sources, std::size_t max_bytes) {
    Bundle bundle;
    bundle.missing = sources.missing;
    FileCollector collector(bundle, max_bytes);
    collector.attempt(sources.config, [&] { collector.add_config(sources.config); });
    collector.add_file({FileKind::config, public_key_name, sources.public_key, false});
    for (const SourceFile& file : sources.files) {
        collector.add_file(file);
    }
    if (!sources.database_url.empty() && bundle.find(FileKind::config, "database_url") == nullptr) {
        bundle.files.push_back(
            {FileKind::config, "database_url", "", sources.database_url + "\n", true}
        );
    }
    collector.attempt("server.crt", [&] { collector.add_server_certificate(); });
    collector.attempt(sources.changes, [&] { collector.add_changes(sources.changes); });
    std::size_t number = 0;
    for (const fs::path& root : sources.revisions) {
        collector.attempt(root, [&] { collector.add_revisions(root, ++number); });
    }
    return bundle;
}

void store_bundle(
    const Store& store, const std::string& id, pg::Session& session, const Sources& sources
) {
    forbid_core_dumps();
    Bundle bundle = collect_files(sources);
    const bool has_devices = level::has(session, level::Feature::certificates) &&
                             !session.run("SELECT 1 FROM tapline.certificate LIMIT 1").empty();
    if (!sources.missing_certificates.empty() && has_devices) {
        bundle.missing.insert(bundle.missing.begin(), sources.missing_certificates);
    }
    // What is known to be missing would only be named a second time.
    if (sources.check && bundle.missing.empty()) {
        bundle.missing = sources.check(bundle, has_devices);
    }
    collect_roles(session, bundle);
    std::optional<PublicKey> key;
    try {
        key = read_public_key(sources.public_key);
    } catch (const Error& failure) {
        bundle.missing.push_back(fmt::format("all secrets: {}; {}", failure.what(), failure.hint())
        );
        // The file may be the secret half, put there by mistake.
        std::erase_if(bundle.files, [](const auto& file) { return file.name == public_key_name; });
    }
    write_bundle(store, id, std::move(bundle), key);
}

}  // namespace tapline::backup
