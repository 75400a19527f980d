#include "central/ops/backup/restore.hpp"

#include <fmt/format.h>

#include "central/db/pg/idle_connections.hpp"
#include "central/db/pg/programs.hpp"
#include "central/ingest/fleet/backups.hpp"
#include "central/ops/backup/dump_contents.hpp"
#include "central/ops/backup/dump_script.hpp"
#include "central/ops/backup/properties.hpp"
#include "central/ops/backup/stepwise_restore.hpp"
#include "central/ops/backup/sums.hpp"
#include "central/ops/backup/take.hpp"
#include "central/schema/catalog/compare.hpp"
#include "central/schema/catalog/exclusion_checks.hpp"
#include "central/schema/catalog/portability.hpp"
#include "central/schema/catalog/read.hpp"
#include "central/schema/catalog/scratch.hpp"
#include "central/schema/catalog/scratch_server.hpp"
#include "central/schema/catalog/snapshot_file.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::backup {

namespace {

constexpr std::string_view begin_sql =
    "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ READ ONLY; SET LOCAL statement_timeout = 0";
constexpr std::size_t shown = 5;
/// Parallel jobs nearly double the work of a restore that is mostly schema, and save no time.
constexpr std::int64_t max_rows_for_one_job = 10'000;
constexpr std::int64_t max_bytes_for_one_job = 2 << 20;

struct LoadOptions {
    int jobs = 1;
    Purpose purpose = Purpose::trial;
    bool is_stepwise = false;
};

catalog::Snapshot schema_of(const Store& store, const Manifest& manifest) {
    const auto file = store.catalog(manifest.id);
    constexpr std::size_t max_catalog_bytes = std::size_t{1} << 30U;
    const std::string text = read_file_if_exists(file, max_catalog_bytes).value_or("");
    return catalog::parse_snapshot(text, file.string());
}

std::vector<std::string> omitted_extensions(
    const catalog::Snapshot& schema, const pg::ConnectOptions& copy
) {
    std::vector<std::string> names;
    for (const std::string_view name : monitoring_extensions) {
        if (schema.catalog.objects.contains(fmt::format("extension {}", name)) &&
            pg::Session(copy).query("SELECT FROM pg_extension WHERE extname = $1", name).empty()) {
            names.emplace_back(name);
        }
    }
    return names;
}

[[noreturn]] void differs(const Manifest& manifest, const std::vector<std::string>& lines) {
    throw Error(
        ErrorKind::data,
        "backup_differs",
        fmt::format(
            "backup {}, once restored, differs from the original database: {}",
            manifest.id,
            first_few(lines, shown, "; ")
        ),
        "don't rely on this backup. Unless a migration ran beside it, the cause lies in these "
        "objects "
        "and will recur. Create them anew as `pg_dump --schema-only` prints them, or name them in "
        "schema.exclude if the bar doesn't need them"
    );
}

Child restore_command(const pg::ConnectOptions& connect, const Manifest& manifest) {
    pg::Session session(connect);
    const auto programs = pg::client_programs(session.server_version() / 10'000, true);
    Child child = pg::client_child(programs / "pg_restore", connect);
    // A copy that a power cut takes is made anew.
    std::string options = " -c synchronous_commit=off";
    for (const auto& [name, value] : use_restore_settings(session, manifest.settings)) {
        if (name == "TimeZone" || name == "DateStyle") {
            child.environment[name == "TimeZone" ? "PGTZ" : "PGDATESTYLE"] = value;
        } else {
            options += fmt::format(" -c {}={}", name, joined(split_at(value, ' '), "\\ "));
        }
    }
    // PgBouncer refuses connections with options.
    if (!session.is_pooled()) {
        child.environment["PGOPTIONS"] += options;
    }
    return child;
}

std::vector<std::string> refused_extensions(
    const catalog::Snapshot& schema, const pg::ConnectOptions& copy
) {
    std::vector<std::string> refused = omitted_extensions(schema, copy);
    std::erase_if(refused, [&copy](const std::string& name) {
        pg::Session session(copy);
        const pg::Transaction never_committed(session);
        return !try_statement(session, fmt::format("CREATE EXTENSION {} SCHEMA public", name));
    });
    return refused;
}

/// Returns the workarounds, if it is stepwise.
std::vector<std::string> load_dump(
    const Store& store, const Manifest& manifest, const Work& work, const LoadOptions& how
) {
    {
        pg::Session session(work.connect);
        apply_owner_early(session, manifest.properties);
    }
    std::int64_t rows = 0;
    for (const auto& [name, sum] : manifest.tables) {
        rows += sum.rows;
    }
    const bool is_small = rows <= max_rows_for_one_job && manifest.bytes <= max_bytes_for_one_job;
    std::vector<std::string> options;
    if (how.purpose != Purpose::use) {
        // It would keep the trial's database from being dropped.
        options.emplace_back("--no-subscriptions");
    }
    if (how.purpose == Purpose::elsewhere) {
        options.emplace_back("--no-tablespaces");
    }
    Child child = restore_command(work.connect, manifest);
    const auto programs = std::filesystem::path(child.arguments.front()).parent_path();
    const auto dump = store.dump(manifest.id);
    const catalog::Snapshot schema = schema_of(store, manifest);
    const FileDescriptor list = select_contents(
        programs, dump, manifest, refused_extensions(schema, work.connect), options
    );
    child.arguments.insert(
        child.arguments.end(),
        {"--exit-on-error",
         fmt::format("--jobs={}", is_small ? 1 : std::max(how.jobs, 1)),
         dump.string()}
    );
    std::ranges::copy(options, std::back_inserter(child.arguments));
    const auto run = [&] { run_watched(work, child, rows, "pg_restore"); };
    std::vector<std::string> workarounds;
    test_stop_at("backup.restore");
    if (how.is_stepwise) {
        const auto script = [&](const char* section) {
            std::vector<std::string> all = options;
            all.emplace_back(section);
            return read_dump(programs, dump, all);
        };
        child.arguments.emplace_back("--section=data");
        pg::Session session(work.connect);
        use_restore_settings(session, manifest.settings);
        workarounds = restore_stepwise(
            session,
            {script("--section=pre-data"), run, script("--section=post-data")},
            schema.catalog
        );
    } else {
        run();
    }
    // Every new database has one, and a dump doesn't say that it was dropped.
    if (!schema.catalog.objects.contains("schema public")) {
        pg::Session session(work.connect);
        session.run("DROP SCHEMA IF EXISTS public");
    }
    return workarounds;
}

/// Gives `copy` a new database in its place, and loads its backup into that.
void load_copy(const Store& store, Work work, const LoadOptions& how, TrialCopy& copy) {
    copy.database.reset();
    copy.database = std::make_unique<catalog::ScratchDatabase>(
        copy.place.server, catalog::scratch_restored, copy.manifest.locale, copy.place.owner
    );
    work.connect = copy.database->connect();
    const auto begun = std::chrono::steady_clock::now();
    copy.workarounds = load_dump(store, copy.manifest, work, how);
    copy.manifest.restore_ms =
        (std::chrono::steady_clock::now() - begun) / std::chrono::milliseconds(1);
}

/// Throws the refusal if the stepwise restore fails too.
void load_stepwise(
    const Store& store, const Work& work, int jobs, const StatementRefused& refusal, TrialCopy& copy
) {
    work.reporter.say("pg_restore alone fails, so the dump is restored step by step");
    try {
        load_copy(store, work, {jobs, copy.place.purpose, true}, copy);
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::pg || error.code() == "disk_full") {
            throw;
        }
        throw StatementRefused(refusal);
    }
    copy.workarounds.insert(
        copy.workarounds.begin(),
        fmt::format(
            "use tapline, until a revision has mended the cause "
            "(docs/reference/backups.md#what-a-restore-needs): "
            "{}",
            refusal.what()
        )
    );
}

/// A trial creates no roles, and on another server it uses no tablespaces.
std::vector<RestoreNeed> trial_needs(
    const Store& store, const Manifest& manifest, const pg::ConnectOptions& copy, Purpose purpose
) {
    std::vector<RestoreNeed> needs;
    for (RestoreNeed& need : find_restore_needs(store, manifest, copy)) {
        if (need.effect == RestoreNeed::Effect::created) {
            need.effect = RestoreNeed::Effect::blocks;
        }
        if (purpose != Purpose::elsewhere || need.kind != RestoreNeed::Kind::tablespace) {
            needs.push_back(std::move(need));
        }
    }
    return needs;
}

/// Returns what the database's own role and server lack, unless the trial has proved them.
std::vector<std::string> needs_at_home(
    const Store& store,
    const Manifest& manifest,
    const pg::ConnectOptions& home,
    const pg::ConnectOptions& copy,
    Purpose purpose
) {
    const catalog::Snapshot schema = schema_of(store, manifest);
    const bool has_subscription =
        std::ranges::any_of(schema.catalog.objects, [](const auto& object) {
            return object.first.kind() == "subscription";
        });
    if (purpose == Purpose::trial && !has_subscription &&
        omitted_extensions(schema, copy).empty()) {
        return {};
    }
    try {
        std::vector<std::string> lines;
        for (const RestoreNeed& need : find_restore_needs(store, manifest, home)) {
            lines.push_back(need.text());
        }
        return lines;
    } catch (const Error& error) {  // the dump is sound all the same
        return {"this role's rights couldn't be checked: " + printable_message(error.what())};
    }
}

/// A dump names no version of an extension, so the copy gets the server's default.
bool is_extension_update(const catalog::Finding& finding) {
    return finding.object.kind() == "extension" && finding.change == catalog::Change::changed &&
           !finding.expected.contains("schema");
}

/// pg_dump leaves out what a failed CREATE INDEX CONCURRENTLY has left behind.
bool is_invalid_index(const catalog::Finding& finding) {
    return finding.object.kind() == "index" && finding.change == catalog::Change::removed &&
           catalog::value_of(finding.expected, "valid") == "no";
}

/// Returns nullopt if a better right wouldn't help, or if no other server can take the copy.
std::optional<TrialPlace> place_with_rights(
    const TrialPlace& place, const std::vector<RestoreNeed>& needs
) {
    const auto lack = std::ranges::find_if(needs, [](const RestoreNeed& need) {
        return need.effect == RestoreNeed::Effect::blocks &&
               (need.kind == RestoreNeed::Kind::right ||
                need.kind == RestoreNeed::Kind::extension ||
                need.kind == RestoreNeed::Kind::tablespace);
    });
    if (lack == needs.end() || !place.fallback || !catalog::has_private_server(place.server)) {
        return std::nullopt;
    }
    TrialPlace other = place.fallback(printable(lack->problem));
    other.only_pg_restore = place.only_pg_restore;
    return other;
}

void require_equal_copy(const Store& store, const TrialCopy& copy) {
    require_equal(
        store,
        copy.manifest,
        copy.database->connect(),
        copy.place.purpose,
        copy.workarounds.empty() ? nullptr : is_left_by_stepwise_restore
    );
}

/// A dump has no statistics, and without them settling gets slow plans.
void analyze_copy(const Manifest& manifest, const Work& work) {
    pg::Session session(work.connect);
    use_restore_settings(session, manifest.settings);
    session.run("SET statement_timeout = 0; SET synchronous_commit = off");
    if (const auto failure = try_statement(session, "ANALYZE")) {
        work.reporter.say(
            "ANALYZE failed, so run it by hand: " + printable_message(failure->what())
        );
    }
}

}  // namespace

std::vector<std::string> omitted_extensions(
    const Store& store, const Manifest& manifest, const pg::ConnectOptions& copy
) {
    return omitted_extensions(schema_of(store, manifest), copy);
}

TrialCopy restore_for_trial(
    const Store& store, Manifest manifest, const Work& work, const TrialPlace& place, int jobs
) {
    require_intact(store, manifest);
    TrialCopy copy{std::move(manifest), nullptr, place};
    // The second round is on the fallback's server, which has no fallback itself.
    for (;;) {
        try {
            load_copy(store, work, {jobs, copy.place.purpose}, copy);
            return copy;
        } catch (const StatementRefused& refusal) {
            // pg_restore names only the first thing that is missing.
            const auto needs =
                trial_needs(store, copy.manifest, copy.database->connect(), copy.place.purpose);
            if (auto other = place_with_rights(copy.place, needs)) {
                copy.place = std::move(*other);
                continue;
            }
            pg::Session live(work.connect);
            refuse_unmet_needs(copy.manifest, needs, catalog::exclusion_advice(live));
            if (place.only_pg_restore) {
                throw;
            }
            load_stepwise(store, work, jobs, refusal, copy);
            return copy;
        }
    }
}

std::vector<catalog::Finding> stepwise_differences(const Store& store, const TrialCopy& copy) {
    if (copy.workarounds.empty()) {
        return {};
    }
    std::vector<catalog::Finding> findings = catalog::compare(
        schema_of(store, copy.manifest).catalog, catalog::read_catalog(copy.database->connect())
    );
    std::erase_if(findings, std::not_fn(is_left_by_stepwise_restore));
    return findings;
}

void require_equal(
    const Store& store,
    const Manifest& manifest,
    const pg::ConnectOptions& copy,
    Purpose purpose,
    const std::function<bool(const catalog::Finding&)>& is_expected
) {
    // The setting may have changed since, and the copy holds nothing that was excluded then.
    const pg::ConnectOptions whole = pg::excluding(copy, {});
    pg::Session session(whole);
    use_restore_settings(session, manifest.settings);  // money is summed by its text
    pg::Transaction transaction(session, begin_sql);
    const bool same_major = session.server_version() / 10'000 == manifest.server_major;
    std::vector<std::string> lines = differences(manifest.tables, read_sums(session), same_major);
    transaction.rollback();
    catalog::Snapshot expected = schema_of(store, manifest);
    if (purpose == Purpose::elsewhere) {
        for (auto& [name, object] : expected.catalog.objects) {
            object.attributes.erase("tablespace");
        }
    }
    for (const std::string& name : omitted_extensions(expected, copy)) {
        expected.catalog.objects.erase(catalog::ObjectId("extension " + name));
    }
    for (const catalog::Finding& finding :
         catalog::compare(expected.catalog, catalog::read_catalog(whole))) {
        const bool left_out =
            (purpose != Purpose::use && finding.object.kind() == "subscription") ||
            (is_expected && is_expected(finding));
        const bool is_from_server = is_extension_update(finding) ||
                                    (!same_major && catalog::may_depend_on_version(finding));
        if (!left_out && !is_from_server && !is_invalid_index(finding)) {
            lines.push_back(fmt::format("{} {}", finding.object, catalog::to_string(finding.change))
            );
        }
    }
    if (!lines.empty()) {
        differs(manifest, lines);
    }
}

std::vector<RestoreNeed> restore_database(
    const Store& store, const Manifest& manifest, const Work& work, const RestoreTarget& target
) {
    const std::string& name = target.name;
    pg::Session session(work.connect);
    if (!target.replace &&
        !session.query("SELECT 1 FROM pg_database WHERE datname = $1", name).empty()) {
        throw Error(
            ErrorKind::usage,
            "database_exists",
            fmt::format("the database {} already exists", printable(name, 63)),
            "nothing was changed. To replace that database, run `tapline-central rebuild`; to look "
            "at the backup beside it, choose another name"
        );
    }
    require_intact(store, manifest);
    std::vector<RestoreNeed> needs = find_restore_needs(store, manifest, work.connect);
    refuse_unmet_needs(manifest, needs);
    // The rename's commit also makes everything before it durable.
    session.run("SET synchronous_commit = on");
    for (const RestoreNeed& need : needs) {
        if (need.effect == RestoreNeed::Effect::created) {
            session.run(need.remedy);
        }
    }
    TrialCopy copy{manifest, nullptr, {work.connect, Purpose::use}};
    try {
        load_copy(store, work, {target.jobs, Purpose::use}, copy);
    } catch (const StatementRefused& refusal) {
        load_stepwise(store, work, target.jobs, refusal, copy);
    }
    require_equal_copy(store, copy);
    for (const std::string& note : copy.workarounds) {
        needs.push_back(
            {RestoreNeed::Kind::programs,
             "",
             "restored step by step",
             note,
             RestoreNeed::Effect::left_out}
        );
    }
    Work there = work;
    there.connect.url = copy.database->connect().url;
    analyze_copy(manifest, there);
    if (target.prepare) {
        target.prepare(there.connect);
    }
    test_stop_at("backup.rename");
    pg::close_idle_connections(there.connect);
    if (target.replace) {
        target.replace(copy.database->name());
    } else {
        session.run(session.text(
            "SELECT format('ALTER DATABASE %I RENAME TO %I', $1::text, $2::text)",
            copy.database->name(),
            name
        ));
    }
    copy.database->release();
    return needs;
}

void note_verified(
    const Store& store, Manifest& manifest, const pg::ConnectOptions& home, const std::string& who
) {
    manifest.verified_at = format_utc(system_clock().now_utc());
    manifest.verified_by = who;
    test_stop_at("backup.verified");
    store.write(manifest);
    pg::Session session(home);
    const bool known =
        fleet::records_backups(session) &&
        !session.query("SELECT 1 FROM tapline.backup WHERE backup_id = $1", manifest.id).empty();
    if (known) {
        static_cast<void>(fleet::mark_backup_verified(session, manifest.id, who));
    }
}

TrialCopy verify(
    const Store& store,
    const Manifest& manifest,
    const Work& work,
    const TrialPlace& place,
    int jobs,
    const std::string& who
) {
    TrialCopy copy = restore_for_trial(store, manifest, work, place, jobs);
    const pg::ConnectOptions there = copy.database->connect();
    work.reporter.say("comparing the copy's rows, checksums and schema");
    require_equal_copy(store, copy);
    copy.manifest.restore_needs =
        needs_at_home(store, manifest, work.connect, there, copy.place.purpose);
    std::ranges::copy(copy.workarounds, std::back_inserter(copy.manifest.restore_needs));
    note_verified(store, copy.manifest, work.connect, who);
    return copy;
}

pg::ConnectOptions reachable_database(const pg::ConnectOptions& connect) {
    const std::string lost = pg::parse_database_url(connect.url, "DATABASE_URL").database;
    const std::vector<std::string> names{"", "postgres", lost + "_tapline_changes", "template1"};
    for (const std::string& name : names) {
        pg::ConnectOptions candidate = connect;
        candidate.url = name.empty() ? connect.url : pg::with_database(connect.url, name);
        try {
            const pg::Session session(candidate);
            return candidate;
        } catch (const Error& error) {
            if (error.kind() != ErrorKind::unreachable || !pg::accepts_connections(connect)) {
                throw;
            }
        }
    }
    return connect;
}

Manifest newest_verified_by_name(const Store& store, const pg::DatabaseUrl& url) {
    const std::string& name = url.database.empty() ? url.user : url.database;
    for (Manifest& each : store.list()) {
        if (each.database == name && !each.verified_at.empty()) {
            return std::move(each);
        }
    }
    throw Error(
        ErrorKind::usage,
        "unknown_backup",
        fmt::format(
            "{} has no verified backup of {}", store.directory().string(), printable(name, 63)
        ),
        "`tapline-central backup list` lists the backups"
    );
}

}  // namespace tapline::backup
