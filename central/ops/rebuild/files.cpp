#include "central/ops/rebuild/files.hpp"

#include <algorithm>

#include <grp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "central/ops/rebuild/settings.hpp"
#include "common/config_filter.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::rebuild {

namespace {

namespace fs = std::filesystem;
using backup::FileKind;

constexpr std::array copy_credentials{"rclone.conf", "copy_ssh_key", "copy_known_hosts"};
constexpr std::array tls_file_names{"ca.pem", "ca.key", "next.key", "server.pem"};

std::optional<std::string> read_present(const fs::path& file) {
    return read_file_if_exists(file, backup::max_bundled_bytes);
}

class FilePlanner {
  public:
    FilePlanner(const Source& source, const Layout& layout, const pg::DatabaseUrl& server)
        : source_(source), layout_(layout), server_(server) {}

    FilePlan run(const std::string& listen) {
        for (const backup::BundledFile& file : source_.bundle.files) {
            add(file);
        }
        if (const fs::path url = layout_.beside_config("database_url"); !plan_.content(url)) {
            plan_.files[url] = {move_login(server_.url) + "\n"};
            plan_.notes.push_back("central will connect as this command did; see " + url.string());
        }
        add_config(listen);
        return plan_;
    }

  private:
    std::string move_login(const std::string& stored) {
        const pg::DatabaseUrl url = pg::parse_database_url(stored, "a database URL in the backup");
        plan_.logins[url.user] = url.password;
        return moved_url(url, server_, source_.manifest.database);
    }

    /// Such a setting must follow that file, because a copy of it would miss its renewals.
    [[nodiscard]] bool names_server_certificate(const std::string& key) const {
        const backup::BundledFile* named = source_.bundle.find(FileKind::named, key);
        const backup::BundledFile* server = source_.bundle.find(FileKind::tls, "server.pem");
        return named != nullptr && server != nullptr && named->content == server->content;
    }

    /// Such a machine may have renewed its certificate since the backup.
    [[nodiscard]] bool has_same_ca() const {
        const backup::BundledFile* ca = source_.bundle.find(FileKind::tls, "ca.pem");
        return ca != nullptr && read_present(layout_.tls / "ca.pem") == ca->content;
    }

    void add(const backup::BundledFile& file) {
        const std::string& name = file.name;
        const fs::path beside = layout_.beside_config(name);
        switch (file.kind) {
            case FileKind::config:
                if (name == "database_url" || name == "page_database_url") {
                    plan_.files[beside] = {
                        move_login(file.content) + "\n", Readers::owner, Existing::keep};
                } else if (name == backup::public_key_name) {
                    plan_.files[beside] = {file.content, Readers::everybody};
                } else if (std::ranges::contains(copy_credentials, name)) {
                    plan_.files[beside] = {file.content, Readers::owner, Existing::keep};
                } else if (name != "central.toml") {
                    plan_.notes.push_back("an unknown file was left out: " + printable(name));
                }
                break;
            case FileKind::tls:
                if (std::ranges::contains(tls_file_names, name)) {
                    plan_.files[layout_.tls / name] = {
                        file.content,
                        Readers::owner,
                        has_same_ca() ? Existing::keep : Existing::refuse};
                }
                break;
            case FileKind::named:
                if (std::ranges::contains(file_settings, name) && !names_server_certificate(name)) {
                    plan_.files[beside] = {file.content, Readers::service};
                }
                break;
            case FileKind::changes:
                plan_.files[layout_.changes / name] = {
                    file.content, Readers::owner, Existing::keep_if_longer};
                break;
            case FileKind::revisions:
                plan_.files[layout_.revisions / name] = {file.content};
                break;
        }
    }

    std::string adapted_config(std::string text, const std::string& listen) {
        ConfigFile old = ConfigFile::parse(text, "the backup's central.toml");
        const auto set_path = [&](const std::string& key, const fs::path& path, bool is_implied) {
            text = replace_setting(
                text, key, is_implied ? std::nullopt : std::optional(path.string())
            );
            if (const auto was = old.text(key); was && *was != path.string()) {
                plan_.notes.push_back(
                    fmt::format("{} was {} and is now {}", key, printable(*was), path.string())
                );
            }
        };
        set_path("backup.dir", layout_.backups, false);
        set_path("change.dir", layout_.changes, false);
        for (const char* key : file_settings) {
            if (plan_.files.contains(layout_.beside_config(key))) {
                set_path(key, layout_.beside_config(key), false);
            } else if (names_server_certificate(key) && old.text(key) != "server.pem") {
                set_path(
                    key, layout_.is_packaged ? "server.pem" : layout_.tls / "server.pem", false
                );
            }
        }
        const bool has_tls = source_.needs_certificates() || plan_.content(layout_.tls / "ca.pem");
        if (old.has("tls.dir") || (has_tls && !old.has("tls.cert"))) {
            set_path("tls.dir", layout_.tls, layout_.is_packaged);
        }
        for (const char* key : {"database_url", "page.database_url"}) {
            if (const std::string url = old.text(key).value_or(""); !url.empty()) {
                text = replace_setting(text, key, move_login(url));
            }
        }
        if (!listen.empty()) {
            return replace_setting(text, "listen", listen);
        }
        if (has_tls && source_.bundle.find(FileKind::config, "central.toml") == nullptr) {
            return replace_setting(text, "listen", "0.0.0.0:8443");
        }
        if (has_tls && !old.has("listen")) {
            plan_.notes.emplace_back(
                "the backup doesn't set `listen`, so other machines can't reach central yet"
            );
        }
        return text;
    }

    void find_dropped_settings(
        const std::string& present, const std::string& stored, const std::string& listen
    ) {
        ConfigFile kept = ConfigFile::parse(present, layout_.config.string());
        static_cast<void>(filtered_config(stored, [&](const std::string& key) {
            if (!kept.has(key) && !key.ends_with(".dir")) {
                plan_.dropped_settings.push_back(printable(key));
            }
            return false;
        }));
        if (!listen.empty() && kept.text("listen") != listen) {
            plan_.dropped_settings.emplace_back("--listen");
        }
    }

    void add_config(const std::string& listen) {
        const backup::BundledFile* stored = source_.bundle.find(FileKind::config, "central.toml");
        const std::string present = read_present(layout_.config).value_or("");
        if (stored == nullptr) {
            plan_.notes.push_back("the backup has no settings; review " + layout_.config.string());
        }
        if (!has_settings(present)) {
            const std::string text =
                adapted_config(stored != nullptr ? stored->content : present, listen);
            // Even its comments may hold passwords.
            const Readers readers = stored != nullptr ? Readers::service : Readers::everybody;
            plan_.files[layout_.config] = {text, readers, Existing::replace};
            return;
        }
        find_dropped_settings(present, stored != nullptr ? stored->content : "", listen);
        if (stored != nullptr && stored->content != present) {
            const fs::path copy = layout_.config.string() + "." + source_.manifest.id;
            plan_.files[copy] = {stored->content, Readers::owner, Existing::keep};
            plan_.notes.push_back(fmt::format(
                "{} had settings and was kept; the backup's are in {}",
                layout_.config.string(),
                copy.string()
            ));
        }
    }

    const Source& source_;
    const Layout& layout_;
    const pg::DatabaseUrl& server_;
    FilePlan plan_;
};

void make_owned_directories(const fs::path& directory) {
    fs::path path;
    for (const fs::path& part : directory) {
        path /= part;
        if (fs::exists(path)) {
            continue;
        }
        make_secret_directory(path);
        give_to_directory_owner(path);
        if (!sync_path(path.parent_path())) {
            throw_file_error("write_file", "sync", path.parent_path());
        }
    }
}

/// The file gets its name last, so that a kill can't leave one that the service may not read.
void install_file(const fs::path& path, const PlannedFile& file, const group* service) {
    const fs::path draft = path.string() + ".rebuild";
    make_owned_directories(path.parent_path());
    write_secret_file(draft, file.content);
    give_to_directory_owner(draft);
    bool is_ready = true;
    if (file.readers == Readers::everybody) {
        is_ready = ::chmod(draft.c_str(), 0644) == 0;
    } else if (file.readers == Readers::service && service != nullptr) {
        is_ready =
            ::lchown(draft.c_str(), 0, service->gr_gid) == 0 && ::chmod(draft.c_str(), 0640) == 0;
    }
    test_stop_at("rebuild.file");
    if (!is_ready || ::rename(draft.c_str(), path.c_str()) != 0 || !sync_path(path.parent_path())) {
        throw_file_error("write_file", "install", path);
    }
}

}  // namespace

std::optional<std::string> FilePlan::content(const fs::path& file) const {
    const auto planned = files.find(file);
    if (planned != files.end() &&
        (planned->second.existing != Existing::keep || !fs::exists(file))) {
        return planned->second.content;
    }
    return read_present(file);
}

FilePlan plan_files(
    const Source& source,
    const Layout& layout,
    const pg::DatabaseUrl& server,
    const std::string& listen
) {
    return FilePlanner(source, layout, server).run(listen);
}

void check_conflicts(const FilePlan& plan, setup::Problems& problems) {
    constexpr std::size_t max_named_files = 20;
    std::vector<std::string> conflicts;
    for (const auto& [path, file] : plan.files) {
        const std::string present = read_present(path).value_or(file.content);
        if ((file.existing == Existing::refuse && present != file.content) ||
            (file.existing == Existing::keep_if_longer && !present.starts_with(file.content))) {
            conflicts.push_back(printable(path.string()));
        }
    }
    if (!plan.dropped_settings.empty()) {
        setup::add_problem(
            problems,
            "setting_differs",
            "the existing central.toml would drop these settings: " + joined(plan.dropped_settings),
            "move it away to get the backup's, or set them there"
        );
    }
    if (!conflicts.empty()) {
        setup::add_problem(
            problems,
            "file_exists",
            "these files differ from the backup's: " + first_few(conflicts, max_named_files),
            "move them away; rebuild overwrites nothing"
        );
    }
}

void write_files(const FilePlan& plan, const Layout& layout) {
    const group* service =
        layout.is_packaged && ::geteuid() == 0 ? ::getgrnam("tapline-central") : nullptr;
    for (const auto& [path, file] : plan.files) {
        if (file.existing == Existing::replace || !fs::exists(path)) {
            install_file(path, file, service);
        }
    }
}

}  // namespace tapline::rebuild
