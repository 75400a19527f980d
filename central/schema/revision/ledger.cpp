#include "central/schema/revision/ledger.hpp"

#include <array>

#include <pwd.h>
#include <unistd.h>

#include <fmt/format.h>

#include "central/db/level/schema_level.hpp"
#include "central/db/pg/pipeline.hpp"
#include "central/db/pg/texts.hpp"
#include "central/schema/revision/lineages/known_heads.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/file.hpp"
#include "common/strings.hpp"

namespace tapline::revision {

namespace {

constexpr std::string_view write_log_sql = R"sql(
INSERT INTO tapline.revision_log (heads_after, lineage, revision_id, action, outcome, digest,
    duration_ms, system_user_name, downgrade_sql, error, heads_before)
VALUES ($1::text[], $2, $3, $4, $5, nullif($6, ''), $7::bigint, $8, nullif($9, ''), nullif($10, ''),
    CASE WHEN $4 = 'stamp' THEN $11::text[] END)
)sql";
constexpr std::string_view write_notices_sql = R"sql(
INSERT INTO tapline.revision_log (lineage, revision_id, action, outcome, heads_after, duration_ms,
    system_user_name, error)
SELECT 'notice', $1, $2, 'done', '{}', 0, $3, unnest($4::text[])
)sql";

/// The statements on a version table differ by its name only, and a name can't be a parameter.
struct VersionSql {
    std::string table;
    const char* record_name;
    std::string exists = "SELECT to_regclass('" + table + "') IS NOT NULL";
    // Name, type and constraint are Alembic's.
    std::string create = "CREATE TABLE IF NOT EXISTS " + table +
                         " (version_num varchar(32) NOT NULL, "
                         "CONSTRAINT alembic_version_pkc PRIMARY KEY (version_num))";
    std::string read = "SELECT version_num FROM " + table + " ORDER BY version_num COLLATE \"C\"";
    std::string lock_and_read = "LOCK TABLE " + table + " IN SHARE ROW EXCLUSIVE MODE; " + read;
    std::string remove = "DELETE FROM " + table + " WHERE version_num <> ALL ($1::text[])";
    std::string insert =
        "INSERT INTO " + table + " (version_num) SELECT unnest($1::text[]) ON CONFLICT DO NOTHING";
    std::string record =
        fmt::format("WITH removed AS ({}), added AS ({}) {}", remove, insert, write_log_sql);
};

constexpr std::string_view has_schema_sql = "SELECT to_regnamespace('tapline') IS NOT NULL";
constexpr std::string_view create_schema_sql = "CREATE SCHEMA IF NOT EXISTS tapline";
// "$user" comes first in the default search_path: for a role named tapline that is our schema, and
// the bar's Alembic, run as that role, would take our version table for its own.
constexpr std::string_view role_finds_us_first_sql = R"sql(
SELECT EXISTS (
    SELECT FROM pg_roles r
    WHERE r.rolname = 'tapline'
    AND (r.rolname = current_user OR (SELECT u.rolsuper FROM pg_roles u WHERE u.rolname = current_user))
    AND NOT EXISTS (
        SELECT FROM pg_db_role_setting s JOIN pg_database d ON d.oid = s.setdatabase
        WHERE s.setrole = r.oid AND d.datname = current_database()
        AND array_to_string(s.setconfig, ' ') LIKE '%search_path=%'))
)sql";
// The new setting outranks the database's, so it has to keep the other schemas of that path.
constexpr std::string_view role_path_sql = R"sql(
SELECT format('ALTER ROLE tapline IN DATABASE %I SET search_path = %s', current_database(), coalesce((
    SELECT string_agg(quote_literal(btrim(name, ' "')), ', ') FROM unnest(string_to_array((
        SELECT substr(setting, length('search_path=') + 1) FROM pg_db_role_setting s, unnest(s.setconfig) AS setting
        WHERE setting LIKE 'search_path=%' AND s.setrole IN (0, 'tapline'::regrole::oid)
            AND s.setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
        ORDER BY s.setrole DESC, s.setdatabase DESC LIMIT 1), ',')) AS name
    WHERE btrim(name, ' "') <> '$user'), 'public'))
)sql";
constexpr std::string_view create_log_sql = R"sql(
CREATE TABLE IF NOT EXISTS tapline.revision_log (
    log_id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    lineage text NOT NULL,
    revision_id text NOT NULL,
    action text NOT NULL CHECK (action IN ('upgrade', 'downgrade', 'stamp')),
    outcome text NOT NULL CHECK (outcome IN ('done', 'failed')),
    digest text,
    heads_after text[] NOT NULL,
    finished_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    duration_ms bigint NOT NULL,
    database_role text NOT NULL DEFAULT session_user,
    system_user_name text NOT NULL,
    downgrade_sql text,
    error text,
    heads_before text[]
)
)sql";
// A new log needs no conversion (utc_mode.hpp). A script runs this on any log.
constexpr std::string_view new_installation_sql = R"sql(
INSERT INTO tapline.revision_log (lineage, revision_id, action, outcome, heads_after, duration_ms, system_user_name)
SELECT 'sql_settings', '*', 'stamp', 'done', '{}', 0, 'new installation'
WHERE NOT EXISTS (SELECT FROM tapline.revision_log WHERE lineage IN ('app', 'tapline', 'sql_settings')))sql";
constexpr std::string_view create_accepted_sql = R"sql(
CREATE TABLE IF NOT EXISTS tapline.accepted_difference (
    object text NOT NULL,
    digest text NOT NULL,
    reason text NOT NULL,
    who text NOT NULL,
    accepted_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    PRIMARY KEY (object, digest)
)
)sql";
// Oldest first, the last one counts: the log is read in the order of its key, without a sort.
constexpr std::string_view read_digests_sql =
    "SELECT revision_id, digest FROM tapline.revision_log "
    "WHERE lineage = $1 AND outcome = 'done' AND action IN ('upgrade', 'stamp') "
    "AND digest IS NOT NULL ORDER BY log_id";

const VersionSql& sql_of(LineageName lineage) {
    static const VersionSql app{"public.alembic_version", "record_app_step"};
    static const VersionSql ours{"tapline.alembic_version", "record_tapline_step"};
    return lineage == LineageName::app ? app : ours;
}

/// Queues a statement that takes the parameters of write_log_sql.
void log_entry(pg::Session& session, const pg::Statement& statement, const LogEntry& entry) {
    static const std::string system_user = who();
    pg::enqueue(
        session,
        statement,
        pg::array_literal(entry.heads_after),
        to_string(entry.lineage),
        entry.id,
        entry.action,
        entry.failed ? "failed" : "done",
        entry.digest,
        std::int64_t{entry.duration.count()},
        system_user,
        entry.downgrade_sql,
        entry.error,
        pg::array_literal(entry.heads_before)
    );
}

constexpr std::string_view runner_lock_held_sql = R"sql(
SELECT FROM pg_locks WHERE locktype = 'advisory' AND granted AND (classid::bigint << 32 | objid::bigint) = $1::bigint
    AND database = (SELECT oid FROM pg_database WHERE datname = current_database())
)sql";

}  // namespace

bool is_migration_running(pg::Session& session) {
    return !session.query(runner_lock_held_sql, runner_lock_key).empty();
}

std::string who() {
    std::array<char, 256> host{};
    if (gethostname(host.data(), host.size() - 1) != 0) {
        host[0] = '\0';
    }
    const char* sudo_user = std::getenv("SUDO_USER");
    const passwd* entry = getpwuid(getuid());
    const std::string name = entry == nullptr ? std::to_string(getuid()) : entry->pw_name;
    const std::string self = fmt::format("{}@{}", name, host.data());
    // These names needn't be UTF-8, but PostgreSQL and a manifest accept nothing else.
    return printable(sudo_user == nullptr ? self : fmt::format("{} ({})", self, sudo_user));
}

void Ledger::bootstrap(LineageName lineage) {
    // Asked first, so that a role that may not create anything still gets by when all is there.
    if (!session_.run(has_schema_sql)[0].boolean(0)) {
        session_.run(create_schema_sql);
    }
    if (session_.run(role_finds_us_first_sql)[0].boolean(0)) {
        session_.run(session_.run(role_path_sql)[0].text(0));
    }
    if (!level::has(session_, level::Feature::revision_log)) {
        session_.run(create_log_sql);
        session_.run(new_installation_sql);
    }
    if (!level::has(session_, level::Feature::accepted_drift)) {
        session_.run(create_accepted_sql);
    }
    if (!has_table(lineage)) {
        session_.run(sql_of(lineage).create);
    }
}

std::string bootstrap_script(LineageName lineage) {
    return fmt::format(
        "{};\n{};\n{};\n{};\n{};\n",
        create_schema_sql,
        create_log_sql,
        new_installation_sql,
        create_accepted_sql,
        sql_of(lineage).create
    );
}

bool Ledger::has_table(LineageName lineage) {
    return session_.run(sql_of(lineage).exists)[0].boolean(0);
}

std::vector<std::string> Ledger::heads(LineageName lineage) {
    if (!has_table(lineage)) {
        return {};
    }
    return pg::first_column(session_.run(sql_of(lineage).read));
}

std::string_view Ledger::lock_heads_sql(LineageName lineage) {
    return sql_of(lineage).lock_and_read;
}

void Ledger::lock_heads(LineageName lineage, const std::vector<std::string>& before) {
    check_heads(lineage, before, session_.run(lock_heads_sql(lineage)));
}

void Ledger::check_heads(
    LineageName lineage, const std::vector<std::string>& before, const pg::Result& rows
) {
    const std::vector<std::string> found = pg::first_column(rows);
    if (found != before) {
        throw Error(
            ErrorKind::refused,
            "changed_meanwhile",
            fmt::format(
                "the lineage {} was at [{}] a moment ago and is at [{}] now",
                to_string(lineage),
                joined(before),
                joined(found)
            ),
            "another migration tool is running on this database; let it finish, then run this again"
        );
    }
}

void Ledger::move_heads(
    LineageName lineage,
    const std::vector<std::string>& before,
    const std::vector<std::string>& after
) {
    lock_heads(lineage, before);
    const std::string ids = pg::array_literal(after);
    session_.query(sql_of(lineage).remove, ids);
    session_.query(sql_of(lineage).insert, ids);
}

std::map<std::string, std::string> Ledger::digests(LineageName lineage) {
    std::map<std::string, std::string> known;
    if (!level::has(session_, level::Feature::revision_log)) {
        return known;
    }
    const pg::Result rows = session_.query(read_digests_sql, to_string(lineage));
    for (const pg::Row row : rows) {
        known.insert_or_assign(std::string(row.text(0)), std::string(row.text(1)));
    }
    return known;
}

std::string Ledger::digest_with_logged_downgrade(Revision file, const std::string& applied) {
    const pg::Result logged = session_.query(
        "SELECT downgrade_sql FROM tapline.revision_log WHERE revision_id = $1 AND digest = $2 "
        "AND downgrade_sql IS NOT NULL LIMIT 1",
        file.id,
        applied
    );
    if (!logged.empty()) {
        file.downgrade =
            parse_section(logged[0].text(0), file.dialect, Direction::downgrade, file.file);
    }
    return digest(file);
}

void Ledger::write(const LogEntry& entry) {
    log_entry(session_, {"write_revision_log", write_log_sql}, entry);
    pg::flush(session_);
}

void Ledger::write_notices(const Step& step, NoticeList& notices) {
    if (const std::vector<std::string> lines = notices.take_unlogged(); !lines.empty()) {
        session_.query(
            write_notices_sql, step.id, to_string(step.direction), who(), pg::array_literal(lines)
        );
    }
}

// The statement travels with the next one, and runs before the COMMIT at the latest.
void Ledger::record(const LogEntry& entry) {
    const VersionSql& sql = sql_of(entry.lineage);
    log_entry(session_, {sql.record_name, sql.record}, entry);
}

void check_digests(
    Ledger& ledger,
    const DatabaseLineage& lineage,
    const std::vector<std::string>& heads,
    Direction direction
) {
    const std::vector<std::string> known_heads = heads_with_files(lineage.lineage, heads);
    const std::map<std::string, std::string> digests = ledger.digests(lineage.name);
    for (const std::string& id : lineage.lineage.with_ancestors(known_heads)) {
        const Revision& revision = lineage.lineage.at(id);
        const auto applied = digests.find(id);
        if (applied != digests.end() && applied->second != digest(revision) &&
            (direction == Direction::upgrade ||
             applied->second != ledger.digest_with_logged_downgrade(revision, applied->second))) {
            throw Error(
                ErrorKind::refused,
                "digest_changed",
                fmt::format("{} was changed after it was applied to this database", revision.file),
                fmt::format(
                    "restore the file as it was applied (version control has it) and put the "
                    "change into a new revision; if the database already matches the edited file, "
                    "`tapline-central stamp --lineage {} {}{}` accepts the files as they are now",
                    to_string(lineage.name),
                    joined(known_heads, " "),
                    directory_option(lineage.directory)
                )
            );
        }
    }
}

}  // namespace tapline::revision
