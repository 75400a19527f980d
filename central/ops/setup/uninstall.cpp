#include "central/ops/setup/uninstall.hpp"

#include <algorithm>
#include <array>
#include <iterator>

#include <fmt/format.h>

#include "central/db/access/grants.hpp"
#include "central/db/compat/fleet_terms.hpp"
#include "central/db/level/schema_level.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/pg/texts.hpp"
#include "central/ingest/hold/hold.hpp"
#include "central/ingest/settle/core/statements.hpp"
#include "central/ops/backup/sums.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/rollback/carry.hpp"
#include "central/schema/rekey/status.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::setup {

namespace {

// $1 limit, here and in the next three -> a Leftover. A retired device that still reports hasn't
// been handed back.
constexpr std::string_view handed_over_sql = R"sql(
SELECT 'handed_over', c.name, format('%s is still handed over%s', c.name,
    CASE WHEN NOT @in_service(c) THEN ': it has reported within five minutes' END)
FROM tapline.controller c
WHERE EXISTS (SELECT FROM tapline.journal j WHERE j.controller = c.name
    AND (@in_service(c) OR j.reported_at > greatest(c.status_at, now() - interval '5 minutes')))
ORDER BY 2 LIMIT $1
)sql";

constexpr std::string_view waiting_on_devices_sql = R"sql(
SELECT 'waiting_pours', j.controller, format('pours that wait on %s, in journal %s: %s', j.controller, j.journal_id, w.pours)
FROM tapline.journal j CROSS JOIN LATERAL (SELECT @waiting(j) AS pours) w
WHERE w.pours > 0 AND @in_use(j) ORDER BY 2, j.journal_id LIMIT $1
)sql";

constexpr std::string_view waiting_in_quarantine_sql = R"sql(
SELECT 'quarantine', q.quarantine_id, format('pour %s of %s waits in quarantine: %s', q.quarantine_id, j.controller, q.code)
FROM tapline.quarantine q LEFT JOIN tapline.journal j USING (journal_id)
WHERE q.state = 'waiting' ORDER BY q.quarantine_id LIMIT $1
)sql";

// PostgreSQL records no dependency for what a function's body names. In quotes it is a setting.
constexpr std::string_view naming_functions_sql = R"sql(
SELECT 'function', p.oid::regprocedure, format('the function %s names the schema tapline, and may fail without it', p.oid::regprocedure)
FROM pg_proc p WHERE p.pronamespace <> 'tapline'::regnamespace AND p.prosrc ~* '(^|[^''[:alnum:]_])"?tapline"?\.'
ORDER BY p.oid::regprocedure::text LIMIT $1
)sql";

// -> each table of the bar with a trigger that calls a function of ours, and that trigger
constexpr std::string_view own_triggers_sql = R"sql(
SELECT format('%s.%I', c.relnamespace::regnamespace, c.relname), quote_ident(t.tgname)
FROM pg_trigger t JOIN pg_proc p ON p.oid = t.tgfoid JOIN pg_class c ON c.oid = t.tgrelid
WHERE p.pronamespace = 'tapline'::regnamespace AND c.relnamespace <> p.pronamespace AND t.tgparentid = 0 ORDER BY 1, 2
)sql";

// What DROP SCHEMA … CASCADE would take along, apart from those triggers. A rule, default or policy
// has no schema of its own, so that of its table counts.
constexpr std::string_view dependent_objects_sql = R"sql(
SELECT DISTINCT pg_describe_object(d.classid, d.objid, d.objsubid)
FROM (SELECT * FROM pg_depend WHERE deptype IN ('n', 'a') AND objid >= 16384 AND refobjid >= 16384
    AND (classid, refclassid) <> ('pg_trigger'::regclass, 'pg_proc'::regclass) OFFSET 0) d
WHERE (pg_identify_object(d.refclassid, d.refobjid, 0)).schema = 'tapline'
    AND coalesce((pg_identify_object(d.classid, d.objid, 0)).schema,
        (pg_identify_object_as_address(d.classid, d.objid, 0)).object_names[1]) <> 'tapline'
ORDER BY 1 LIMIT 100
)sql";

// The table's owner has these privileges of its own.
constexpr std::string_view revoke_from_maintainers_sql = R"sql(
SELECT format('REVOKE SELECT, INSERT, UPDATE, DELETE ON public.alembic_version FROM %I', r.rolname)
FROM tapline.maintainer m JOIN pg_roles r ON r.rolname = m.role JOIN pg_class c ON c.oid = to_regclass('public.alembic_version')
WHERE m.removed_at IS NULL AND r.oid <> c.relowner ORDER BY 1
)sql";

// -> the revisions that `setup` stamped into a database without any, if nothing has run since
constexpr std::string_view first_stamp_sql = R"sql(
SELECT unnest(l.heads_after) FROM tapline.revision_log l
WHERE l.lineage = 'app' AND l.outcome = 'done' AND NOT EXISTS (
    SELECT FROM tapline.revision_log o WHERE o.lineage = 'app' AND o.outcome = 'done'
        AND (o.action <> 'stamp' OR o.heads_before IS DISTINCT FROM '{}'))
GROUP BY 1 ORDER BY 1
)sql";

constexpr const char* version_table = "public.alembic_version";

constexpr std::array record_tables{
    "tapline.receipt",
    "tapline.quarantine",
    "tapline.quarantine_decision",
    "tapline.correction",
    "tapline.write_off"};

[[noreturn]] void refuse_uninstall(const char* code, const std::string& what, const char* hint) {
    throw Error(ErrorKind::refused, code, what, fmt::format("nothing was removed; {}", hint));
}

RecordCounts count_records(pg::Session& session) {
    RecordCounts counts;
    for (const char* table : record_tables) {
        counts[table] = change::has_table(session, table)
                            ? session.integer(fmt::format("SELECT count(*) FROM {}", table))
                            : 0;
    }
    return counts;
}

bool created_version_table(pg::Session& session) {
    const auto stamped = pg::first_column(session.run(first_stamp_sql));
    return !stamped.empty() && change::has_table(session, version_table) &&
           stamped == pg::first_column(session.run(
                          "SELECT version_num::text FROM public.alembic_version ORDER BY 1"
                      ));
}

/// The application's role keeps its grants, because the backend needs them.
std::vector<std::string> removal_statements(pg::Session& session) {
    std::vector<std::string> statements = access::revoke_from_settling_roles_sql(session);
    std::ranges::copy(
        pg::first_column(session.run(revoke_from_maintainers_sql)), std::back_inserter(statements)
    );
    for (const pg::Row row : session.run(own_triggers_sql)) {
        statements.push_back(fmt::format("DROP TRIGGER {} ON {}", row.text(1), row.text(0)));
    }
    if (created_version_table(session)) {
        statements.push_back(fmt::format("DROP TABLE {}", version_table));
    }
    statements.emplace_back("DROP SCHEMA tapline CASCADE");
    return statements;
}

/// Waits until nothing settles, and takes the bar's tables without holding up its programs.
void lock_for_removal(pg::Session& session) {
    session.run("SET LOCAL synchronous_commit = on; SET LOCAL lock_timeout = '20s'");
    session.query("SELECT pg_advisory_xact_lock($1::bigint)", settle::sql::hold_lock_key);
    change::Columns tables;
    std::vector<std::string> names;
    for (const pg::Row row : session.run(own_triggers_sql)) {
        if (tables.try_emplace(std::string(row.text(0))).second) {
            names.emplace_back(row.text(0));
        }
    }
    change::lock_writers_out(session, tables, names);
}

void run_all(pg::Session& session, const std::vector<std::string>& statements) {
    session.run("SET LOCAL client_min_messages = warning");
    for (const std::string& statement : statements) {
        session.run(statement);
    }
}

void refuse_obstacles(pg::Session& session) {
    if (!level::has(session, level::Feature::stored_rules)) {
        refuse_uninstall(
            "behind_head",
            "tapline's schema is older than t0008_rules, or was only partly installed",
            "run `tapline-central deploy` first, or `setup` to finish an installation"
        );
    }
    if (hold::peek(session)) {
        refuse_uninstall(
            "hold_open",
            "a hold hasn't been closed, and it may keep a role read-only",
            "see `tapline-central hold status`"
        );
    }
    if (rekey::find_position(session)) {
        refuse_uninstall(
            "conversion_open",
            "a conversion of keys is under way",
            "finish or undo it; see `tapline-central rekey status`"
        );
    }
}

std::vector<Leftover> read_leftovers(pg::Session& session) {
    if (const auto objects = pg::first_column(session.run(dependent_objects_sql));
        !objects.empty()) {
        refuse_uninstall(
            "dependent_objects",
            "these objects of the bar depend on the schema tapline: " + joined(objects, "; "),
            "drop or rewrite them first"
        );
    }
    std::vector<Leftover> leftovers;
    for (const std::string_view sql :
         {handed_over_sql,
          waiting_on_devices_sql,
          waiting_in_quarantine_sql,
          naming_functions_sql}) {
        auto found = pg::decode_all<Leftover>(
            session.query(compat::fleet_sql(sql), max_leftovers_of_a_kind + 1)
        );
        if (std::ssize(found) > max_leftovers_of_a_kind) {
            refuse_uninstall(
                "too_many_leftovers",
                fmt::format(
                    "there are over {} like this: {}", max_leftovers_of_a_kind, found[0].message
                ),
                "they can't all be named, so resolve some of them first"
            );
        }
        std::ranges::move(found, std::back_inserter(leftovers));
    }
    return leftovers;
}

}  // namespace

bool is_installed(pg::Session& session) {
    return session.boolean("SELECT to_regnamespace('tapline') IS NOT NULL");
}

std::vector<Leftover> find_leftovers(pg::Session& session) {
    refuse_obstacles(session);
    return read_leftovers(session);
}

UninstallRehearsal rehearse_uninstall(pg::Session& copy) {
    UninstallRehearsal rehearsal{count_records(copy), 0, removal_statements(copy)};
    const auto is_of_bar = [ours = created_version_table(copy)](const std::string& table) {
        return !table.starts_with("tapline.") && !(ours && table == version_table);
    };
    pg::Transaction transaction(copy);
    const backup::TableSums before = backup::read_sums(copy, is_of_bar);
    run_all(copy, rehearsal.statements);
    const auto changed = backup::differences(before, backup::read_sums(copy, is_of_bar), true);
    if (!changed.empty()) {
        refuse_uninstall(
            "rehearsal_failed",
            "on a copy, the removal changed rows of the bar: " + first_few(changed, 5, "; "),
            "look for event triggers, and for tables that inherit from tapline's"
        );
    }
    transaction.commit();
    rehearsal.tables = std::ssize(before);
    return rehearsal;
}

void uninstall(
    pg::Session& session, const RecordCounts& backed_up, const std::vector<Leftover>& confirmed
) {
    const std::vector<std::string> statements = removal_statements(session);
    pg::Transaction transaction(session);
    lock_for_removal(session);
    if (count_records(session) != backed_up || read_leftovers(session) != confirmed) {
        refuse_uninstall(
            "changed_since_backup",
            "pours have arrived or were decided on since the backup",
            "stop tapline-central and repeat the command"
        );
    }
    run_all(session, statements);
    test_stop_at("uninstall.removed");
    transaction.commit();
}

}  // namespace tapline::setup
