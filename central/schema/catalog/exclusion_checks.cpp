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
#include "central/schema/catalog/snapshot_file.hpp"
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

// Finds a remaining function whose body names one of the excluded objects, $1 and $2. That is only
// a likely use, so it suppresses our advice but doesn't refuse the user's own setting.
constexpr std::string_view likely_needed_sql = R"sql(
WITH excluded AS (SELECT * FROM unnest($1::oid[], $2::oid[]) AS x (classid, objid))
SELECT 1 FROM pg_proc f, LATERAL regexp_split_to_table(lower(f.prosrc), '\W+') AS word
WHERE f.oid >= 16384 AND (f.tableoid, f.oid) NOT IN (TABLE excluded) AND f.pronamespace::regnamespace::text <> 'tapline'
    AND NOT EXISTS (SELECT FROM pg_depend d WHERE (d.classid, d.objid) = (f.tableoid, f.oid) AND d.deptype = 'e')
    AND word IN (SELECT lower(relname) FROM pg_class WHERE (tableoid, oid) IN (TABLE excluded)
        UNION SELECT lower(proname) FROM pg_proc GROUP BY 1 HAVING bool_and((tableoid, oid) IN (TABLE excluded)))
LIMIT 1
)sql";
constexpr std::string_view toml_list_sql =
    "SELECT string_agg(to_json(name)::text, ', ') FROM unnest($1::text[]) AS name";

std::vector<std::string> excluded_among(
    pg::Session& session, const pg::Exclusions& excluded, const sql::StatementInfo& used
) {
    std::vector<std::string> found;
    const auto add = [&](std::string_view query, const std::string& oids, const auto& candidates) {
        const std::string schemas = pg::array_literal(candidates, &sql::Name::schema);
        const std::string names = pg::array_literal(candidates, &sql::Name::name);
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
    if (fit) {
        for (const bar::SqlStatement* section : bar::sections_of(**fit)) {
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

std::vector<std::string> uses_of(
    pg::Session& session, const pg::Exclusions& excluded, const sql::StatementInfo& settling
) {
    std::vector<std::string> uses;
    for (const std::string& table : excluded_among(session, excluded, settling)) {
        uses.push_back("settling uses " + table);
    }
    for (const pg::Row use :
         session.query(needed_exclusions_sql, excluded.catalogs, excluded.objects)) {
        uses.emplace_back(use.text(0));
    }
    return uses;
}

/// Returns the session's patterns, and after them those candidates that nothing else needs.
std::vector<std::string> add_unneeded(pg::Session& session, std::vector<std::string> candidates) {
    constexpr int max_passes = 3;
    const revision::LineageSet app = revision::load_lineages({{}, revision::LineageName::app});
    const auto standard = find_snapshot({}, app.front().name, app.front().lineage.heads());
    const sql::StatementInfo settling = used_by_settling(session);
    std::vector<std::string> patterns = pg::exclude_patterns(session);
    const auto try_to_add = [&](const std::string& name) {
        std::vector<std::string> more = patterns;
        more.push_back(name);
        const pg::Exclusions excluded = pg::read_exclusions(session, more);
        if ((standard && standard->catalog.objects.contains(name)) ||
            !uses_of(session, excluded, settling).empty() ||
            !session.query(likely_needed_sql, excluded.catalogs, excluded.objects).empty()) {
            return false;
        }
        patterns = std::move(more);
        return true;
    };
    // An object can go only after those that use it.
    for (int pass = 0; pass < max_passes; ++pass) {
        if (std::erase_if(candidates, try_to_add) == 0) {
            break;
        }
    }
    return patterns;
}

}  // namespace

std::string exclusion_advice(pg::Session& session) {
    const std::vector<std::string> others = pg::objects_of_others(session);
    if (others.empty()) {
        return {};
    }
    const std::vector<std::string> patterns = add_unneeded(session, others);
    if (patterns == pg::exclude_patterns(session)) {
        return {};
    }
    return fmt::format(
        "\n  Other roles own objects that the bar doesn't seem to use. To leave them out, also of "
        "backups, set this under [schema] in central.toml (docs/reference/hosted.md):\n  exclude = "
        "[{}]",
        session.query(toml_list_sql, patterns)[0].text(0)
    );
}

pg::Exclusions checked_exclusions(pg::Session& session) {
    pg::Exclusions excluded = pg::read_exclusions(session);
    if (excluded.names.empty()) {
        return excluded;
    }
    const std::vector<std::string> uses = uses_of(session, excluded, used_by_settling(session));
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
