#include "central/ops/rebuild/rebuild.hpp"

#include <algorithm>

#include <fcntl.h>
#include <sys/file.h>

#include <fmt/format.h>

#include "central/ingest/fleet/backups.hpp"
#include "central/ops/backup/restore_needs.hpp"
#include "central/ops/change/transfer.hpp"
#include "central/ops/deploy/recorded_files.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/plan/shared_lock.hpp"
#include "central/ops/rebuild/certificates.hpp"
#include "central/ops/rebuild/roles.hpp"
#include "central/ops/rollback/restore_backup.hpp"
#include "central/ops/setup/local_files.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::rebuild {

namespace {

constexpr std::size_t max_line = 2'000;
constexpr std::string_view server_time_sql =
    R"sql(SELECT to_char(now() AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'))sql";
constexpr const char* server_hint =
    "set DATABASE_URL to a superuser of the new PostgreSQL. On Debian, run `sudo -iu postgres "
    "createuser --superuser root` and give --database-url postgresql:///postgres";

/// 0 if there is no such database.
std::int64_t database_oid(pg::Session& session, const std::string& name) {
    const pg::Result found =
        session.query("SELECT oid::bigint FROM pg_database WHERE datname = $1", name);
    return found.empty() ? 0 : found[0].integer(0);
}

std::optional<pg::DatabaseUrl> service_url(const Layout& layout) {
    const std::filesystem::path file = layout.beside_config("database_url");
    const auto text = read_file_if_exists(file);
    return text ? std::optional(pg::parse_database_url(*text, file.string())) : std::nullopt;
}

/// A change copies its backup off-site before its first step, so its record there is still open.
void end_lost_changes(
    pg::Session& restored, const std::filesystem::path& directory, const change::Author& author
) {
    const change::DatabaseIdentity here = change::identify(restored);
    change::Plan same_database;
    same_database.cluster = here.cluster;
    same_database.database = here.name;
    for (const change::Change& open : change::changes_of_database(directory, same_database)) {
        if (!open.is_running() || open.planned().steps.empty()) {
            continue;
        }
        // The restore has applied tapline's own revisions.
        const bool is_at_start = std::ranges::all_of(open.planned().steps, [&](const auto& step) {
            const auto heads =
                revision::Ledger(restored).heads(revision::parse_lineage_name(step.lineage));
            return step.lineage == "tapline" ||
                   std::ranges::contains(open.planned().begins_at, heads);
        });
        if (is_at_start) {
            change::Record(directory, open.id, author)
                .add(
                    change::EventKind::abandoned,
                    {{"reason", "the server was rebuilt from a backup before its first step"},
                     {deploy::lost_in_restore_key, true}}
                );
        }
    }
}

}  // namespace

Rebuild::~Rebuild() {
    if (std::error_code ignored; !temporary_.empty()) {
        std::filesystem::remove_all(temporary_, ignored);
    }
}

setup::Problems Rebuild::check() {
    const Layout& layout = request_.layout;
    setup::Problems problems;
    for (const auto& directory :
         {layout.config.parent_path(), layout.tls, layout.backups, layout.changes}) {
        setup::check_writable(directory, problems);
    }
    if (!problems.empty()) {
        return problems;
    }
    lock();
    if (!request_.server) {
        request_.server = service_url(layout);
    }
    temporary_ = layout.backups / "rebuild-check";  // any run removes what a killed check has left
    if (!request_.check_only && resume()) {
        return problems;
    }
    request_.source.database = request_.server ? request_.server->database : "";
    const backup::Store store(layout.backups);
    Source& source = source_.emplace(
        open_source(request_.source, request_.check_only ? temporary_ : store.directory())
    );
    progress_.backup = source.manifest.id;
    progress_.database = source.manifest.database;
    progress_.taken_at = source.manifest.taken_at;
    progress_.old_cluster = source.manifest.cluster;
    progress_.kept_database = request_.keep_database;
    note(source.notes);
    if (!request_.keep_database) {
        warn_of_later_copy(source.bundle);
    }
    if (!source.bundle.sealed_to.empty() && !request_.source.key && request_.ca_key.empty()) {
        setup::add_problem(
            problems,
            "recovery_key",
            "the backup's keys and passwords are encrypted",
            "give the recovery key with --recovery-key FILE"
        );
    }
    const auto* stored = source.bundle.find(backup::FileKind::config, "database_url");
    if (!request_.server && stored != nullptr) {
        request_.server = pg::parse_database_url(stored->content, "the backup's database_url");
    }
    setup::collect(problems, [&] {
        // The files can be checked without a server; connect() reports that.
        const auto server = request_.server.value_or(pg::parse_database_url("postgresql://", ""));
        plan_ = plan_files(source, layout, server, request_.listen);
        if (!request_.ca_key.empty()) {
            plan_.files[layout.tls / "ca.key"] = {request_.ca_key};
        }
        check_conflicts(plan_, problems);
        certificate_names_ = check_certificates(source, layout, plan_, request_.names, problems);
    });
    setup::collect(problems, [&] {
        connect();
        check_database(problems);
        if (!request_.keep_database) {
            check_needs(problems);
        }
    });
    return problems;
}

void Rebuild::warn_of_later_copy(const backup::Bundle& bundle) {
    const auto role = std::ranges::find_if(bundle.roles, [](const backup::BundledRole& each) {
        return each.replication && !each.superuser;
    });
    if (role == bundle.roles.end()) {
        return;
    }
    const std::string warning = fmt::format(
        "this database had a continuous copy or a standby (role {}), which may hold what was "
        "entered after {}. If that has survived, follow docs/runbooks/dead-disk.md instead. "
        "Otherwise set it up anew afterwards",
        printable(role->name),
        progress_.taken_at
    );
    request_.work.reporter.say("warning: " + warning);
    note({warning});
}

void Rebuild::lock() {
    const std::filesystem::path directory = request_.layout.config.parent_path();
    std::filesystem::create_directories(directory);
    lock_.reset(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (lock_ && ::flock(lock_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        throw Error(
            ErrorKind::refused,
            "rebuild_busy",
            "another rebuild is running on this machine",
            "wait until it has ended"
        );
    }
}

bool Rebuild::resume() {
    const auto earlier = read_progress(request_.layout.beside_config(progress_name));
    if (!earlier || (!request_.source.id.empty() && request_.source.id != earlier->backup)) {
        return false;
    }
    connect();
    pg::Session session(request_.work.connect);
    if (change::identify(session).cluster != earlier->cluster ||
        database_oid(session, earlier->database) != earlier->database_oid) {
        return false;
    }
    const std::string later =
        request_.source.id.empty() ? find_later_backup(request_.source, *earlier) : "";
    if (!later.empty()) {
        throw Error(
            ErrorKind::refused,
            "stale_rebuild",
            fmt::format(
                "this machine was rebuilt from {}, but there is the later backup {}",
                earlier->backup,
                printable(later)
            ),
            fmt::format(
                "if that was a drill, clear the machine as docs/reference/rebuild.md says under "
                "\"Drills\". "
                "To keep its database, give --backup {}",
                earlier->backup
            )
        );
    }
    progress_ = *earlier;
    return true;
}

void Rebuild::connect() {
    if (!request_.server) {
        throw Error(ErrorKind::usage, "no_database", "no database server is named", server_hint);
    }
    pg::ConnectOptions& options = request_.work.connect;
    options.url = request_.server->url;
    try {
        options = pg::at_one_host(backup::reachable_database(options));
        const pg::Session session(options);
    } catch (const Error& error) {
        throw Error(error.kind(), error.code(), error.what(), server_hint);
    }
}

void Rebuild::check_database(setup::Problems& problems) const {
    pg::Session session(request_.work.connect);
    const bool exists = database_oid(session, progress_.database) != 0;
    const std::string name = printable(progress_.database);
    if (exists && !request_.keep_database) {
        setup::add_problem(
            problems,
            "database_exists",
            fmt::format("the database {} exists already", name),
            "if it has survived, give --keep-database. If it is empty, damaged or from a drill, "
            "rename it"
        );
    } else if (!exists && request_.keep_database) {
        setup::add_problem(
            problems,
            "no_database",
            fmt::format("this server has no database {}", name),
            "leave --keep-database out to restore it"
        );
    }
}

void Rebuild::check_needs(setup::Problems& problems) const {
    const Source& source = source_.value();
    pg::Session session(request_.work.connect);
    check_logins(session, plan_.logins, problems);
    for (const auto& need :
         backup::find_restore_needs(source.store, source.manifest, request_.work.connect)) {
        if (need.effect == backup::RestoreNeed::Effect::blocks) {
            setup::add_problem(
                problems,
                "restore_needs",
                printable(need.problem, max_line),
                printable(need.remedy, max_line)
            );
        }
    }
}

void Rebuild::restore() {
    if (!source_) {
        return;
    }
    if (request_.keep_database) {
        // A change's backup is copied without the database's knowledge.
        if (pg::Session kept(database());
            fleet::records_backups(kept) && !source_->manifest.copied_at.empty()) {
            std::ignore = fleet::mark_backup_copied(kept, source_->manifest.id);
        }
        install(database());
        return;
    }
    pg::Session session(request_.work.connect);
    const RestoredRoles roles = restore_roles(session, source_->bundle, plan_.logins);
    progress_.roles = roles.names;
    note(roles.notes);
    test_stop_at("rebuild.roles");
    const backup::RestoreTarget target{
        progress_.database, request_.jobs, [this](const pg::ConnectOptions& copy) {
            install(copy);
        }};
    note(change::restore_backup(source_->store, source_->manifest, request_.work, target).notes);
    test_stop_at("rebuild.restored");
    write_progress(request_.layout.beside_config(progress_name), progress_);
}

/// The files follow the restore, so that a backup that fails leaves none in the way of another.
void Rebuild::install(const pg::ConnectOptions& restored) {
    const Layout& layout = request_.layout;
    pg::Session session(restored);
    plan_root(session, layout, plan_);
    write_files(plan_, layout);
    if (!certificate_names_.empty()) {
        static_cast<void>(trust::init(layout.tls, certificate_names_, SystemClock().now_utc()));
    }
    note(plan_.notes);
    const change::DatabaseIdentity identity = change::identify(session);
    progress_.cluster = identity.cluster;
    progress_.database_oid = database_oid(session, identity.name);
    progress_.restored_at = session.text(server_time_sql);
    write_progress(layout.beside_config(progress_name), progress_);
    test_stop_at("rebuild.installed");
}

void Rebuild::adopt_records(const change::Author& author) {
    const std::filesystem::path& directory = request_.layout.changes;
    try {
        const change::SharedLock held(
            {[this] { return database(); }, directory, "transfer", author.who}
        );
        pg::Session session(database());
        if (!progress_.kept_database) {
            const change::Transfer transfer{
                {progress_.old_cluster, progress_.database},
                {progress_.cluster, progress_.database},
                "rebuilt from the backup " + progress_.backup};
            change::transfer_identity(directory.string(), transfer, author);
            end_lost_changes(session, directory, author);
        }
        if (const std::string text = change::sync_warnings(held.synced()); !text.empty()) {
            note({std::string(trimmed(text))});
        }
        if (const std::string files = deploy::unpack_recorded_files(
                deploy::find_recorded_files(session, directory), directory
            );
            !files.empty()) {
            note({"the revision files are in " + files});
        }
    } catch (const Error& error) {
        // A damaged record must not keep the bar closed.
        note({fmt::format("the change records need attention: {}; {}", error.what(), error.hint())}
        );
    }
    test_stop_at("rebuild.records");
}

void Rebuild::require_service_login() const {
    const std::string file = request_.layout.beside_config("database_url").string();
    const auto url = service_url(request_.layout);
    std::string failure = "it doesn't lead there";
    try {
        if (url) {
            pg::ConnectOptions options;
            options.url = url->url;
            pg::Session session(options);
            const change::DatabaseIdentity found = change::identify(session);
            if (found.cluster == progress_.cluster && found.name == progress_.database) {
                return;
            }
        }
    } catch (const Error& error) {
        // Peer authentication admits only the service's own user.
        if (url->password.empty() && request_.layout.is_packaged) {
            return;
        }
        failure = error.what();
    }
    throw Error(
        ErrorKind::refused,
        "service_login",
        fmt::format(
            "the database is ready, but central can't use the URL in {}: {}", file, failure
        ),
        "correct that file, the role's password or pg_hba.conf, and run rebuild again"
    );
}

pg::ConnectOptions Rebuild::database() const {
    pg::ConnectOptions options = request_.work.connect;
    options.url = pg::with_database(options.url, progress_.database);
    return options;
}

void Rebuild::note(const std::vector<std::string>& lines) {
    progress_.notes.insert(progress_.notes.end(), lines.begin(), lines.end());
}

}  // namespace tapline::rebuild
