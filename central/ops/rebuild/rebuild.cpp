#include "central/ops/rebuild/rebuild.hpp"

#include <algorithm>

#include <fcntl.h>
#include <sys/file.h>

#include <fmt/format.h>

#include "central/db/pg/texts.hpp"
#include "central/ingest/decisions/decision_file.hpp"
#include "central/ingest/fleet/backups.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"
#include "central/ops/backup/restore_needs.hpp"
#include "central/ops/change/transfer.hpp"
#include "central/ops/deploy/recorded_files.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/plan/shared_lock.hpp"
#include "central/ops/rebuild/certificates.hpp"
#include "central/ops/rebuild/roles.hpp"
#include "central/ops/rebuild/server.hpp"
#include "central/ops/rollback/restore_backup.hpp"
#include "central/ops/rollback/swap.hpp"
#include "central/ops/setup/local_files.hpp"
#include "central/schema/catalog/scratch_server.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::rebuild {

namespace {

constexpr std::size_t max_line = 2'000;
constexpr std::string_view server_time_sql =
    R"sql(SELECT to_char(now() AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"'))sql";
// $1 when it was restored
constexpr std::string_view is_in_use_sql = R"sql(
SELECT $1::timestamptz > now() - interval '1 hour' OR EXISTS (SELECT FROM tapline.journal WHERE reported_at > $1::timestamptz)
)sql";
constexpr std::string_view table_names_sql = R"sql(
SELECT format('%I.%I', schemaname, tablename) FROM pg_tables WHERE schemaname !~ '^pg_|^information_schema$'
)sql";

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
    temporary_ = layout.backups / "rebuild-check";
    std::filesystem::remove_all(temporary_);  // of a killed run
    request_.source.storage.downloads = temporary_ / "downloads";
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
    if (!request_.keep_database && request_.copy.place.empty()) {
        warn_of_later_copy(source.bundle);
    }
    const auto* stored = source.bundle.find(backup::FileKind::config, "database_url");
    if (!request_.server && stored != nullptr) {
        request_.server = pg::parse_database_url(stored->content, "the backup's database_url");
    }
    // Recovering the copy replaces the server's roles, so the way in has to be found anew.
    const std::optional<pg::DatabaseUrl> named_server = request_.server;
    setup::Problems server_problems;
    setup::collect(server_problems, [&] { connect(); });
    check_files(problems);
    if (!request_.copy.place.empty() && problems.empty() && server_problems.empty()) {
        recover_copy();
        request_.server = named_server;
        connect();
        check_files(problems);
    }
    if (server_problems.empty()) {
        setup::collect(problems, [&] {
            check_database(problems);
            if (!request_.keep_database) {
                check_needs(problems);
            }
        });
    }
    problems.insert(problems.end(), server_problems.begin(), server_problems.end());
    return problems;
}

void Rebuild::check_files(setup::Problems& problems) {
    const Source& source = source_.value();
    const Layout& layout = request_.layout;
    if (request_.keeps_files) {
        if (const auto url = service_url(layout)) {
            plan_.logins[url->user] = url->password;
        }
        return;
    }
    if (!source.bundle.sealed_to.empty() && !request_.source.key && request_.ca_key.empty()) {
        setup::add_problem(
            problems,
            "recovery_key",
            "the backup's keys and passwords are encrypted",
            "give the recovery key with --recovery-key FILE"
        );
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
}

std::string Rebuild::name_of_copy() const {
    const std::string& until = request_.copy.until;
    return "the continuous copy" + (until.empty() ? "" : " until " + printable(until));
}

/// An empty local server gets all of the copy's databases, and the second machine can go on with
/// it.
void Rebuild::recover_copy() {
    const Source& source = source_.value();
    progress_.backup = name_of_copy();
    const bool takes_server =
        request_.may_administer && request_.copy.until.empty() && !request_.check_only && [this] {
            pg::Session session(request_.work.connect);
            return is_empty_server(session) && is_local(request_.server.value());
        }();
    if (takes_server) {
        recover_server(request_.copy, source);
        request_.keep_database = progress_.kept_database = true;
        return;
    }
    const backup::Store store(temporary_ / "recovered");
    recovered_.emplace(store, recover_database(request_.copy, source, store, request_.work));
    progress_.taken_at = recovered_->manifest.taken_at;
    progress_.old_cluster = recovered_->manifest.cluster;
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
        "entered after {}. If that has survived, add --copy with the second machine's name. "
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
    const std::string wanted = request_.copy.place.empty() ? request_.source.id : name_of_copy();
    if (!earlier || (!wanted.empty() && wanted != earlier->backup) || !request_.server) {
        return false;
    }
    connect();
    if (!is_recovering(*earlier) || (wanted.empty() && backup::begun_at(earlier->backup) &&
                                     has_later_backup(request_.source, *earlier))) {
        return false;
    }
    request_.work.reporter.say(fmt::format(
        "continuing the rebuild of {:.19}Z. To restore the database again, first delete {}",
        earlier->restored_at,
        request_.layout.beside_config(progress_name).string()
    ));
    progress_ = *earlier;
    return true;
}

/// Whether that run's database is whole and no forgotten drill's, and its gap still open.
bool Rebuild::is_recovering(const Progress& earlier) const {
    pg::ConnectOptions options = request_.work.connect;
    if (pg::Session server(options);
        change::identify(server).cluster != earlier.cluster ||
        database_oid(server, earlier.database) != earlier.database_oid) {
        return false;
    }
    options.url = pg::with_database(options.url, earlier.database);
    try {
        pg::Session session(options);
        return !settle::list_gaps(session, settle::GapFilter::unseen).empty() &&
               session.boolean(is_in_use_sql, earlier.restored_at) &&
               std::ranges::all_of(earlier.tables, [&session](const std::string& table) {
                   return session.boolean("SELECT to_regclass($1) IS NOT NULL", table);
               });
    } catch (const Error&) {
        return false;  // it is damaged again
    }
}

void Rebuild::connect() {
    request_.work.connect =
        reach_server(request_.server, request_.work.connect, request_.may_administer);
}

void Rebuild::check_database(setup::Problems& problems) {
    pg::Session session(request_.work.connect);
    const bool exists = database_oid(session, progress_.database) != 0;
    const std::string name = printable(progress_.database);
    if (exists && !request_.keep_database) {
        set_aside_as_ = damaged_name(session, progress_.database);
        // A database can be renamed only from another one.
        request_.work.connect = catalog::maintenance_database(session, request_.work.connect)
                                    .value_or(request_.work.connect);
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
    const Source& source = recovered_ ? *recovered_ : source_.value();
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
    // A machine that has survived has the newest decisions itself.
    const auto decisions = decisions::file_of(request_.layout.backups, progress_.database);
    if (source_->decisions && create_secret_file(decisions, *source_->decisions)) {
        give_to_directory_owner(decisions);
    }
    if (request_.keep_database) {
        pg::Session kept(database());
        // A change's backup is copied without the database's knowledge.
        if (fleet::records_backups(kept) && !source_->manifest.copied_at.empty()) {
            std::ignore = fleet::mark_backup_copied(kept, source_->manifest.id);
        }
        if (const std::string text = change::restore_decisions(kept, decisions); !text.empty()) {
            note({text});
        }
        install(database());
        return;
    }
    {
        pg::Session session(request_.work.connect);
        const RestoredRoles roles = restore_roles(session, source_->bundle, plan_.logins);
        progress_.roles = roles.names;
        note(roles.notes);
    }
    test_stop_at("rebuild.roles");
    backup::RestoreTarget target{
        progress_.database, request_.jobs, [this](const pg::ConnectOptions& copy) {
            install(copy);
        }};
    if (!set_aside_as_.empty()) {
        note({fmt::format("the replaced database is kept as {} until you drop it", set_aside_as_)});
        target.replace = [this](const std::string& copy) {
            change::swap_databases(
                request_.work.connect, progress_.database, copy, set_aside_as_, 0
            );
        };
    }
    const Source& source = recovered_ ? *recovered_ : *source_;
    note(change::restore_backup(source.store, source.manifest, request_.work, target, decisions)
             .notes);
    test_stop_at("rebuild.restored");
    write_progress(request_.layout.beside_config(progress_name), progress_);
}

/// The files follow the restore, so that a backup that fails leaves none in the way of another.
void Rebuild::install(const pg::ConnectOptions& restored) {
    const Layout& layout = request_.layout;
    pg::Session session(restored);
    if (const std::string why = find_missing_tables(session);
        !why.empty() && request_.source.id.empty()) {
        throw Error(
            ErrorKind::data,
            "tables_missing",
            "no pour could be settled in the restored database: " + why,
            "go back further with --until TIME for a continuous copy, or with --backup ID"
        );
    }
    progress_.tables = pg::first_column(session.run(table_names_sql));
    if (!request_.keeps_files) {
        plan_root(session, layout, plan_);
        write_files(plan_, layout);
    }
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
        if (progress_.old_cluster != progress_.cluster && !progress_.kept_database) {
            const change::Transfer transfer{
                {progress_.old_cluster, progress_.database},
                {progress_.cluster, progress_.database},
                "rebuilt from " + progress_.source_text()};
            change::transfer_identity(directory.string(), transfer, author);
        }
        if (!progress_.kept_database) {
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
