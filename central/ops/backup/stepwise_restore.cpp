#include "central/ops/backup/stepwise_restore.hpp"

#include <fmt/format.h>

#include "central/db/pg/sqlstate.hpp"
#include "central/db/pg/texts.hpp"
#include "central/db/sql/effects.hpp"
#include "central/db/sql/parse_tree.hpp"
#include "central/ops/backup/dump_script.hpp"
#include "central/ops/backup/properties.hpp"
#include "central/schema/revision/scratch_run.hpp"
#include "common/log.hpp"

namespace tapline::backup {

namespace {

constexpr std::string_view empty_path_sql = "SELECT pg_catalog.set_config('search_path'";
constexpr const char* not_valid = " NOT VALID";

constexpr std::string_view functions_without_path_sql = R"sql(
SELECT format('ALTER FUNCTION %s ', p.oid::regprocedure) FROM pg_proc p JOIN pg_language l ON l.oid = p.prolang
WHERE p.oid >= 16384 AND p.prokind = 'f' AND l.lanname NOT IN ('c', 'internal')
    AND NOT EXISTS (SELECT FROM unnest(p.proconfig) AS setting WHERE starts_with(setting, 'search_path='))
    AND NOT EXISTS (SELECT FROM pg_depend d WHERE (d.classid, d.objid) = (p.tableoid, p.oid) AND d.deptype = 'e')
)sql";
// -> its name, and the statements that drop it, add it and comment on it
constexpr std::string_view valid_checks_sql = R"sql(
SELECT format('%I on %s', k.conname, t), format('ALTER TABLE %s DROP CONSTRAINT %I', t, k.conname),
    format('ALTER TABLE %s ADD CONSTRAINT %I %s', t, k.conname, pg_get_constraintdef(k.oid)),
    format('COMMENT ON CONSTRAINT %I ON %s IS %L', k.conname, t, obj_description(k.oid, 'pg_constraint'))
FROM pg_constraint k JOIN pg_class c ON c.oid = k.conrelid, LATERAL (SELECT c.oid::regclass) AS named (t)
WHERE k.contype = 'c' AND k.convalidated AND k.coninhcount = 0 AND c.oid >= 16384 AND c.relkind IN ('r', 'p')
    AND NOT EXISTS (SELECT FROM pg_depend d WHERE (d.classid, d.objid) = (c.tableoid, c.oid) AND d.deptype = 'e')
)sql";

/// The comparison of rows and schema afterwards shows if a name has meant another object.
std::string path_of_all_schemas(const catalog::Catalog& schema) {
    std::string path = "public";
    for (const auto& [id, object] : schema.objects) {
        if (id.kind() == "schema" && id.name() != "public" && id.name() != "tapline") {
            path += ", " + id.rest();
        }
    }
    return path;
}

void run_script(pg::Session& session, const std::string& script, std::vector<std::string>& notes) {
    for (const DumpStatement& statement : parse_dump_script(script)) {
        if (statement.sql.starts_with(empty_path_sql)) {
            continue;
        }
        const auto failure = try_statement(session, statement.sql);
        if (!failure) {
            continue;
        }
        const sql::Tree tree = sql::Tree::parse(statement.sql);
        const sql::Node node = tree.problem() ? sql::Node() : tree.statement();
        if (!revision::depends_on_contents(*failure)) {
            throw Error(*failure);  // such as a full disk
        }
        if (node.is("RefreshMatViewStmt")) {
            notes.push_back(fmt::format(
                "the materialized view {} stays empty, because its query fails",
                printable(sql::table_name(node["relation"]).name)
            ));
        } else if (node.is("IndexStmt")) {
            notes.push_back(fmt::format(
                "the index {} is left out, because it can't be built; a revision can drop it with "
                "IF EXISTS",
                printable(node["idxname"].text())
            ));
        } else {
            throw Error(*failure);
        }
    }
}

}  // namespace

std::vector<std::string> restore_stepwise(
    pg::Session& session, const DumpSections& dump, const catalog::Catalog& schema
) {
    std::vector<std::string> notes;
    session.forbid_reuse();
    session.run("SET synchronous_commit = off");
    session.query("SELECT set_config('search_path', $1, false)", path_of_all_schemas(schema));
    run_script(session, dump.before_rows, notes);

    const std::vector<std::string> functions =
        pg::first_column(session.run(functions_without_path_sql));
    for (const std::string& alter : functions) {
        session.run(alter + "SET search_path FROM CURRENT");
    }
    const pg::Result checks = session.run(valid_checks_sql);
    for (const pg::Row check : checks) {
        session.run(check.text(1));
    }
    dump.load_rows();
    for (const pg::Row check : checks) {
        const std::string add(check.text(2));
        if (const auto failure = try_statement(session, add)) {
            if (failure->sqlstate() != pg::sqlstate::check_violation) {
                throw Error(*failure);
            }
            session.run(add + not_valid);
            notes.push_back(fmt::format(
                "the constraint {} becomes NOT VALID, because rows violate it",
                printable(std::string(check.text(0)))
            ));
        }
        session.run(check.text(3));
    }
    run_script(session, dump.after_rows, notes);
    for (const std::string& alter : functions) {
        session.run(alter + "RESET search_path");
    }
    return notes;
}

bool is_left_by_stepwise_restore(const catalog::Finding& finding) {
    if (finding.change == catalog::Change::removed) {
        return finding.object.kind() == "index";
    }
    return finding.change == catalog::Change::changed && finding.found.size() == 1 &&
           (finding.found.contains("populated") ||
            catalog::value_of(finding.found, "definition").ends_with(not_valid));
}

}  // namespace tapline::backup
