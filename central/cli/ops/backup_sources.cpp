#include "central/cli/ops/backup_sources.hpp"

#include <fmt/format.h>

#include "central/cli/support/credentials.hpp"
#include "central/db/access/environment.hpp"
#include "central/ops/deploy/recorded_files.hpp"
#include "central/ops/plan/change.hpp"
#include "central/ops/plan/record.hpp"
#include "central/ops/plan/record_sync.hpp"
#include "central/ops/rebuild/backup_check.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"

namespace tapline::cli {

namespace {

namespace fs = std::filesystem;
using backup::FileKind;

fs::path config_file_of(const Context& context) {
    return fs::absolute(context.config_path.empty() ? default_config_path : context.config_path);
}

/// Prefers systemd's credential of that name. A blank one means that the file doesn't exist.
void add_service_file(const Context& context, backup::Sources& sources, backup::SourceFile file) {
    const auto directory = context.environment("CREDENTIALS_DIRECTORY");
    const fs::path credential = fs::path(directory.value_or("")) / file.path.filename();
    if (const auto text = directory ? try_read_file(credential) : std::nullopt) {
        if (trimmed(*text).empty()) {
            if (file.is_expected) {
                sources.missing.push_back(file.path.string() + ": there is no such file");
            }
            return;
        }
        file.path = credential;
    }
    sources.files.push_back(std::move(file));
}

void add_tls_sources(const Context& context, const std::string& flag, backup::Sources& sources) {
    const TlsSettings& tls = context.settings().tls;
    const std::string& named = flag.empty() ? tls.directory : flag;
    if (named.empty() && !tls.certificate.empty()) {
        for (const auto& [key, path] :
             {std::pair{"tls.cert", tls.certificate},
              {"tls.key", tls.key},
              {"tls.ca", tls.ca},
              {"tls.ca_key", tls.ca_key}}) {
            if (!path.empty()) {
                const bool is_secret = std::string_view(key).ends_with("key");
                sources.files.push_back({FileKind::named, key, path, is_secret, true});
            }
        }
        return;
    }
    const fs::path directory =
        named.empty() ? sources.config.parent_path() / "tls" : fs::absolute(named);
    std::error_code error;
    if (!context.environment("CREDENTIALS_DIRECTORY") && !fs::exists(directory, error) && !error) {
        sources.missing_certificates = fmt::format(
            "the certificates: there are none in {}; name their directory in tls.dir",
            directory.string()
        );
        return;
    }
    for (const std::string name : {"ca.pem", "ca.key", "server.pem", "next.key"}) {
        const backup::SourceFile file{
            FileKind::tls, name, directory / name, name != "ca.pem", name != "next.key"};
        if (named.empty()) {
            add_service_file(context, sources, file);
        } else {
            sources.files.push_back(file);
        }
    }
}

void add_page_sources(const Context& context, backup::Sources& sources) {
    const page::Settings& page = context.settings().page;
    for (const auto& [key, name] :
         {std::pair{"page.cert", page.certificate},
          {"page.key", page.key},
          {"page.proxy_ca", page.proxy_ca}}) {
        if (!name.empty()) {
            sources.files.push_back(
                {FileKind::named, key, page_file(context, name), name == page.key, true}
            );
        }
    }
}

/// A record holds its revision files, but those of older releases only name their directory. The
/// newest change has all revisions of the earlier ones.
void add_planned_revisions(backup::Sources& sources) {
    const auto ids = change::list_changes(sources.changes);
    for (auto id = ids.rbegin(); id != ids.rend() && sources.revisions.empty(); ++id) {
        if (std::error_code ignored;
            fs::exists(sources.changes / *id / "revisions.json", ignored)) {
            return;
        }
        const change::Record record(sources.changes, *id, {}, change::Record::Trust::any);
        const auto plan = change::fold(record).plan;
        if (plan && !plan->files.empty()) {
            sources.revisions.emplace_back(plan->files);
        }
    }
}

}  // namespace

void add_rebuild_checks(
    const Context& context, const backup::Store& store, backup::Sources& sources
) {
    sources.check = [store](const backup::Bundle& bundle, bool has_devices) {
        return rebuild::check_bundle(store, bundle, has_devices);
    };
    try {
        pg::Session session(context.connect_options());
        // Only changes record their files, and the operator may have named a directory instead.
        if (!sources.revisions.empty() ||
            access::environment_of(session).environment != access::Environment::production) {
            return;
        }
        for (const auto& id :
             deploy::find_recorded_files(session, sources.changes).unrecorded_heads) {
            sources.missing.push_back(fmt::format(
                "the file of the revision {}, which no change has recorded; name its directory in "
                "backup.revisions",
                id
            ));
        }
    } catch (const Error& failure) {
        sources.missing.push_back(fmt::format("the revision files: {}", failure.what()));
    }
}

fs::path public_key_file(const Context& context) {
    return config_file_of(context).parent_path() / backup::public_key_name;
}

backup::CopyOptions copy_options(const Context& context) {
    const BackupSettings& settings = context.settings().backup;
    return {
        settings.copy_command,
        std::chrono::seconds(settings.copy_timeout_s),
        public_key_file(context),
        context.environment("CREDENTIALS_DIRECTORY")
            .value_or(config_file_of(context).parent_path())};
}

backup::Sources backup_sources(const Context& context, const SourceFlags& flags) {
    const Settings& settings = context.settings();
    backup::Sources sources;
    sources.config = config_file_of(context);
    sources.public_key = public_key_file(context);
    // If the service has a URL that this user can't read, the user's own must not take its place.
    if (std::error_code error;
        !fs::exists(sources.config.parent_path() / "database_url", error) && !error) {
        sources.database_url = context.database().url;
    }
    sources.copy = copy_options(context);
    for (const char* name :
         {"database_url", "page_database_url", "rclone.conf", "copy_ssh_key", "copy_known_hosts"}) {
        add_service_file(
            context, sources, {FileKind::config, name, sources.config.parent_path() / name}
        );
    }
    add_tls_sources(context, flags.tls, sources);
    add_page_sources(context, sources);
    sources.changes = flags.changes.empty() ? settings.change.directory : flags.changes;
    if (flags.sync_records) {
        const auto connect = [&context] { return context.connect_options(); };
        const auto failure = change::sync_records(connect, sources.changes).failure;
        if (failure && failure->code() != "records_not_shared") {
            sources.missing.push_back(fmt::format(
                "what other centrals have added to the change records: {}", failure->what()
            ));
        }
    }
    sources.revisions.assign(settings.backup.revisions.begin(), settings.backup.revisions.end());
    try {
        add_planned_revisions(sources);
    } catch (const Error& failure) {
        sources.missing.push_back(fmt::format("the revision files of changes: {}", failure.what()));
    }
    return sources;
}

}  // namespace tapline::cli
