#include "central/ops/change/restore_proof.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/exclusions.hpp"
#include "central/db/pg/programs.hpp"
#include "central/ops/backup/dump_contents.hpp"
#include "central/ops/backup/stepwise_restore.hpp"
#include "central/ops/backup/take.hpp"
#include "central/ops/change/impact/restore_risk.hpp"
#include "central/schema/catalog/read.hpp"
#include "central/schema/revision/ledger.hpp"
#include "common/strings.hpp"

namespace tapline::change {

namespace {

constexpr std::int64_t max_small_table_bytes = 1 << 20;

// $1 whether code was altered, $2 the touched relations, $3 the excluded ones, $4
// max_small_table_bytes
// -> each table, whether a restore runs an expression over its rows that may be affected, and
// whether it is large. A materialized view needs the tables that it reads, and so does a function.
constexpr std::string_view affected_tables_sql = R"sql(
WITH RECURSIVE calls_code AS (
    SELECT classid, objid FROM pg_depend WHERE refclassid IN ('pg_proc'::regclass, 'pg_operator'::regclass) AND refobjid >= 16384
), evaluated (oid) AS (
    SELECT conrelid FROM pg_constraint WHERE (tableoid, oid) IN (TABLE calls_code)
    UNION SELECT indrelid FROM pg_index WHERE ('pg_class'::regclass::oid, indexrelid) IN (TABLE calls_code)
    UNION SELECT partrelid FROM pg_partitioned_table WHERE ('pg_class'::regclass::oid, partrelid) IN (TABLE calls_code)
    UNION SELECT attrelid FROM pg_attribute WHERE attgenerated <> ''
        OR atttypid IN (SELECT contypid FROM pg_constraint WHERE contypid <> 0 AND (tableoid, oid) IN (TABLE calls_code))
    UNION SELECT oid FROM pg_class WHERE relkind = 'm'
), read_by_code (oid) AS (
    SELECT to_regclass(name) FROM unnest($2::text[]) AS name WHERE EXISTS (
        SELECT FROM pg_proc f WHERE f.oid >= 16384 AND f.prorettype <> 'trigger'::regtype AND f.pronamespace::regnamespace::text <> 'tapline'
            AND strpos(lower(concat(f.prosrc, pg_get_function_sqlbody(f.oid))), lower(btrim(split_part(name, '.', -1), '"'))) > 0)
), at_risk (oid) AS (
    SELECT oid FROM evaluated JOIN pg_class USING (oid) WHERE relnamespace::regnamespace::text <> 'tapline'
        AND ($1::boolean OR EXISTS (TABLE read_by_code) OR oid IN (SELECT to_regclass(name) FROM unnest($2::text[]) AS name))
), affected (oid) AS (
    (TABLE at_risk UNION SELECT oid::oid FROM read_by_code WHERE oid IS NOT NULL AND EXISTS (TABLE at_risk))
    UNION SELECT used FROM affected a, LATERAL (
        SELECT inhrelid FROM pg_inherits WHERE inhparent = a.oid
        UNION SELECT d.refobjid FROM pg_rewrite r JOIN pg_depend d ON (d.classid, d.objid) = (r.tableoid, r.oid)
        WHERE r.ev_class = a.oid AND d.refclassid = 'pg_class'::regclass) AS below (used)
)
SELECT format('%I.%I', n.nspname, c.relname), c.oid IN (TABLE affected), pg_relation_size(c.oid) > $4::bigint
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind = 'r' AND c.oid >= 16384 AND c.relpersistence <> 't' AND c.oid <> ALL ($3::oid[])
    AND NOT EXISTS (SELECT FROM pg_depend d WHERE (d.classid, d.objid) = (c.tableoid, c.oid) AND d.deptype = 'e')
)sql";

[[noreturn]] void refuse_unrestorable(const std::string& cause, const std::string& advice) {
    // A rehearsal records the first line, and prints all.
    throw Error(
        ErrorKind::refused,
        "not_restorable",
        fmt::format("no backup would work after this change: {}\n  {}", cause, advice)
    );
}

void require_readable_copy(const RehearsedCopy& copy) {
    pg::Session session(copy.run.connect);
    if (const auto tables = backup::unreadable_tables(session); !tables.empty()) {
        refuse_unrestorable(
            "this role couldn't read all rows of " + first_few(tables, 5),
            "keep its SELECT privilege; FORCE ROW LEVEL SECURITY needs a role with BYPASSRLS"
        );
    }
}

/// A kill leaves its files without a manifest, so they are no backup and are swept later.
class TrialDump {
  public:
    TrialDump(
        const backup::Store& store, const backup::Work& work, std::vector<std::string> without_rows
    )
        : store_(store),
          manifest_(
              backup::take(store, work, {revision::who(), "", "", true, std::move(without_rows)})
          ) {}

    ~TrialDump() {
        std::error_code ignored;
        std::filesystem::remove(store_.dump(manifest_.id), ignored);
        std::filesystem::remove(store_.catalog(manifest_.id), ignored);
    }

    TrialDump(const TrialDump&) = delete;
    TrialDump& operator=(const TrialDump&) = delete;

    [[nodiscard]] const backup::Manifest& manifest() const noexcept { return manifest_; }

  private:
    const backup::Store& store_;
    backup::Manifest manifest_;
};

/// Returns why the copy's dump can't be restored, if so.
std::optional<Error> try_dump_and_restore(
    const RehearsedCopy& copy, const std::vector<std::string>& without_rows
) {
    const backup::Store store(copy.context.backups);
    backup::Work work = copy.context.work;
    work.connect = copy.maker;
    work.find_sources = nullptr;
    backup::TrialPlace place = copy.restored.place;
    // A database that needs the workarounds already mustn't be kept from other changes.
    place.only_pg_restore = copy.restored.workarounds.empty();
    try {
        const TrialDump dump(store, work, without_rows);
        backup::Manifest manifest = dump.manifest();
        if (!without_rows.empty()) {
            manifest.skipped_entries.merge(backup::find_foreign_key_entries(
                pg::client_programs(manifest.server_major), store.dump(manifest.id)
            ));
        }
        const backup::TrialCopy again =
            backup::restore_for_trial(store, manifest, work, place, copy.context.restore_jobs);
        const auto is_expected = [&](const catalog::Finding& finding) {
            const bool is_skipped =
                !without_rows.empty() && finding.change == catalog::Change::removed &&
                catalog::value_of(finding.expected, "definition").starts_with("FOREIGN KEY");
            return is_skipped ||
                   (!again.workarounds.empty() && backup::is_left_by_stepwise_restore(finding));
        };
        backup::require_equal(
            store, manifest, again.database->connect(), again.place.purpose, is_expected
        );
        return std::nullopt;
    } catch (const Error& error) {
        if ((error.kind() != ErrorKind::pg || error.code() == "disk_full") &&
            error.code() != "backup_differs") {
            throw;
        }
        return error;
    }
}

}  // namespace

void prove_restorable(const RehearsedCopy& copy, const catalog::Catalog& before) {
    require_readable_copy(copy);
    RestoreRisk risk = assess_restore_risk(
        before, catalog::read_cached_catalog(copy.maker, copy.context.work.catalogs.get())
    );
    pg::ArrayBuilder touched;
    for (const auto& [step, tables] : copy.plan.writes) {
        risk.relations.insert(tables.begin(), tables.end());
    }
    for (const std::string& relation : risk.relations) {
        touched.text(relation);
    }
    bool needs_dump = risk.has_definitions;
    std::vector<std::string> without_rows;
    {
        pg::Session session(copy.maker);
        // Names resolve as in the findings. Compiling the recursive query would take a second.
        const pg::Transaction reading(
            session, "SET LOCAL search_path = public; SET LOCAL jit = off"
        );
        for (const pg::Row table : session.query(
                 affected_tables_sql,
                 risk.alters_code,
                 touched,
                 pg::read_exclusions(session).relations,
                 max_small_table_bytes
             )) {
            needs_dump = needs_dump || table.boolean(1);
            if (!table.boolean(1) && table.boolean(2)) {
                without_rows.emplace_back(table.text(0));
            }
        }
    }
    auto failure = needs_dump ? try_dump_and_restore(copy, without_rows) : std::nullopt;
    // The missing rows may have been the cause.
    if (failure && !without_rows.empty()) {
        failure = try_dump_and_restore(copy, {});
    }
    if (failure) {
        refuse_unrestorable(
            failure->what(),
            "a restore evaluates every index and CHECK again, with an empty search_path: give "
            "names "
            "in functions their schema, and let them depend only on their row "
            "(docs/reference/changes.md)"
        );
    }
}

}  // namespace tapline::change
