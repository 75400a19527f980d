#include "central/schema/catalog/exclusion_checks.hpp"

#include <set>

#include <fmt/format.h>

#include "central/db/pg/array.hpp"
#include "central/db/pg/texts.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/fit.hpp"
#include "central/db/sql/effects.hpp"
#include "central/db/sql/parse_tree.hpp"
#include "central/schema/revision/exclusion_guard.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::catalog {

namespace {

// $1 and $2 the excluded objects
constexpr std::string_view needed_exclusions_sql = R"sql(
WITH excluded AS (SELECT * FROM unnest($1::oid[], $2::oid[]) AS x (classid, objid))
SELECT format('%s uses %s', pg_describe_object(d.classid, d.objid, 0), pg_describe_object(x.classid, x.objid, 0))
FROM excluded x JOIN pg_depend d ON (d.refclassid, d.refobjid) = (x.classid, x.objid)
WHERE (d.classid, d.objid) NOT IN (TABLE excluded)
UNION
SELECT 'tapline uses ' || pg_describe_object(x.classid, x.objid, 0)
FROM excluded x LEFT JOIN pg_trigger t ON (t.tableoid, t.oid) = (x.classid, x.objid) LEFT JOIN pg_proc f ON f.oid = t.tgfoid,
    pg_identify_object(x.classid, x.objid, 0) i
WHERE 'tapline' IN (i.schema, f.pronamespace::regnamespace::text) OR i.identity = 'public.alembic_version'
ORDER BY 1
)sql";

// $1 the excluded objects, $2 schemas or '', $3 names. A partition counts as its table.
constexpr std::string_view excluded_tables_sql = R"sql(
SELECT DISTINCT pg_describe_object(c.tableoid, x.oid, 0)
FROM unnest($1::oid[]) AS x (oid) JOIN pg_class c ON c.oid IN (x.oid, pg_partition_root(x.oid))
JOIN pg_namespace n ON n.oid = c.relnamespace JOIN unnest($2::text[], $3::text[]) AS given (schema, name) ON given.name = c.relname
WHERE given.schema = n.nspname OR given.schema = '' AND pg_table_is_visible(c.oid) ORDER BY 1
)sql";

// The same parameters. An extension may merely overload one of PostgreSQL's own names.
constexpr std::string_view excluded_functions_sql = R"sql(
SELECT min(pg_describe_object(p.tableoid, p.oid, 0))
FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace JOIN unnest($2::text[], $3::text[]) AS given (schema, name) ON given.name = p.proname
WHERE given.schema IN ('', n.nspname) GROUP BY given.schema, given.name HAVING bool_and(p.oid = ANY ($1::oid[])) ORDER BY 1
)sql";

std::vector<std::string> excluded_among(
    pg::Session& session, const pg::Exclusions& excluded, const sql::StatementInfo& used
) {
    std::vector<std::string> found;
    const auto add = [&](std::string_view query, const std::string& oids, const auto& candidates) {
        pg::ArrayBuilder schemas, names;
        for (const sql::Name& candidate : candidates) {
            schemas.text(candidate.schema);
            names.text(candidate.name);
        }
        for (const pg::Row row : session.query(query, oids, schemas, names)) {
            found.emplace_back(row.text(0));
        }
    };
    add(excluded_tables_sql, excluded.relations, used.tables());
    add(excluded_functions_sql, excluded.objects, used.calls);
    return found;
}

sql::StatementInfo used_by_settling(pg::Session& session) {
    const bar::Situation situation = bar::inspect_schema(session);
    sql::StatementInfo sections;
    const auto fit = bar::usable(situation.rules, situation.schema);
    if (const auto* rules = std::get_if<const bar::Rules*>(&fit)) {
        for (const bar::SqlStatement* section : bar::sections_of(**rules)) {
            sections.add(bar::analysis_of(*section));
        }
    }
    return sql::EffectResolver(session).resolve(sections);
}

sql::StatementInfo named_objects(const std::string& statement) {
    sql::StatementInfo named = sql::analyze(statement);
    std::set<sql::Name>& tables = named.reads;
    const sql::Tree tree = sql::Tree::parse(statement);
    if (tree.problem()) {
        return named;
    }
    sql::walk(tree.statement(), [&tables](std::string_view, sql::Node node) {
        if (node["relname"]) {
            tables.insert(sql::table_name(node));
        }
        return true;
    });
    for (const sql::Node dropped : tree.statement()["objects"].items()) {
        if (const std::vector<std::string> name = dropped["items"].strings(); !name.empty()) {
            tables.insert({name.size() > 1 ? name[name.size() - 2] : "", name.back()});
        }
    }
    return named;
}

}  // namespace

pg::Exclusions checked_exclusions(pg::Session& session) {
    pg::Exclusions excluded = pg::read_exclusions(session);
    if (excluded.names.empty()) {
        return excluded;
    }
    std::vector<std::string> uses;
    for (const std::string& table : excluded_among(session, excluded, used_by_settling(session))) {
        uses.push_back("settling uses " + table);
    }
    for (const pg::Row use :
         session.query(needed_exclusions_sql, excluded.catalogs, excluded.objects)) {
        uses.emplace_back(use.text(0));
    }
    if (!uses.empty()) {
        throw Error(
            ErrorKind::refused,
            "exclusion_needed",
            "schema.exclude leaves out something that is needed: " + first_few(uses, 3, "; "),
            "narrow the patterns in central.toml, or exclude the other program's dependent objects "
            "too"
        );
    }
    return excluded;
}

void refuse_excluded_names(
    pg::Session& session,
    const pg::Exclusions& excluded,
    const std::string& step,
    const std::string& statement
) {
    if (!excluded.names.empty()) {
        revision::refuse_if_touched(
            step, excluded_among(session, excluded, named_objects(statement))
        );
    }
}

}  // namespace tapline::catalog
