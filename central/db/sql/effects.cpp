#include "central/db/sql/effects.hpp"

namespace tapline::sql {

namespace {

// $1 schema or '', $2 name. The definition is NULL for what writes to no table: PostgreSQL's own
// functions, its generators of random values, compiled functions that aren't volatile, aggregates,
// and casts that are written as calls.
constexpr std::string_view function_definitions_sql = R"sql(
SELECT CASE WHEN n.nspname <> 'pg_catalog' AND p.prokind <> 'a'
        AND (p.provolatile = 'v' OR l.lanname IN ('sql', 'plpgsql'))
        AND coalesce(p.probin, '') NOT IN ('$libdir/uuid-ossp', '$libdir/pgcrypto')
    THEN pg_get_functiondef(p.oid) END
FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace JOIN pg_language l ON l.oid = p.prolang
WHERE $1::name IN ('', n.nspname) AND p.proname = $2::name
UNION ALL
SELECT NULL FROM pg_type WHERE typname = $2::name AND typrelid = 0
)sql";

// pg_get_viewdef would wait for locks on the view's tables, so this reads its dependencies.
// $1 schema or '', $2 name -> whether it is a function, schema, name
constexpr std::string_view view_dependencies_sql = R"sql(
SELECT DISTINCT p.oid IS NOT NULL, s.nspname, coalesce(p.proname, t.relname)
FROM pg_class v JOIN pg_namespace n ON n.oid = v.relnamespace JOIN pg_rewrite r ON r.ev_class = v.oid
JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = r.oid
LEFT JOIN pg_class t ON d.refclassid = 'pg_class'::regclass AND t.oid = d.refobjid
LEFT JOIN pg_proc p ON d.refclassid = 'pg_proc'::regclass AND p.oid = d.refobjid
JOIN pg_namespace s ON s.oid = coalesce(p.pronamespace, t.relnamespace)
WHERE v.relkind = 'v' AND $1::name IN ('', n.nspname) AND v.relname = $2::name
    AND n.nspname <> 'information_schema'
)sql";

}  // namespace

StatementInfo EffectResolver::resolve(StatementInfo info) {
    std::set<Name> seen_calls;
    std::set<Name> seen_tables;
    for (int depth = 0; seen_calls != info.calls || seen_tables != info.tables(); ++depth) {
        if (depth == max_call_depth) {
            info.may_write_anything = true;
            break;
        }
        StatementInfo next_level;
        for (const Name& call : info.calls) {
            if (seen_calls.insert(call).second) {
                add_function(call, next_level);
            }
        }
        for (const Name& table : info.tables()) {
            if (seen_tables.insert(table).second && stored_view(table)) {
                next_level.add(*stored_view(table));
            }
        }
        info.add(next_level);
    }
    for (const Write& write : info.writes) {
        info.may_write_anything |= stored_view(write.table).has_value();
    }
    return info;
}

void EffectResolver::add_function(const Name& name, StatementInfo& info) {
    const auto& stored = stored_function(name);
    bool known = stored.has_value();
    if (stored) {
        info.add(*stored);
    }
    for (const FunctionInfo& function : planned_) {
        if (function.name.may_be(name)) {
            info.add(function.body);
            known = true;
        }
    }
    info.may_write_anything |= !known;
}

const std::optional<StatementInfo>& EffectResolver::stored_function(const Name& name) {
    if (!functions_.contains(name)) {
        const pg::Result rows = session_.query(function_definitions_sql, name.schema, name.name);
        StatementInfo bodies;
        for (const pg::Row row : rows) {
            if (!row.is_null(0)) {
                bodies.add(analyze_function(std::string(row.text(0))).body);
            }
        }
        functions_[name] = rows.empty() ? std::nullopt : std::optional(bodies);
    }
    return functions_.at(name);
}

const std::optional<StatementInfo>& EffectResolver::stored_view(const Name& name) {
    if (!views_.contains(name)) {
        const pg::Result rows = session_.query(view_dependencies_sql, name.schema, name.name);
        StatementInfo query;
        for (const pg::Row row : rows) {
            auto& names = row.boolean(0) ? query.calls : query.reads;
            names.insert(Name{std::string(row.text(1)), std::string(row.text(2))});
        }
        views_[name] = rows.empty() ? std::nullopt : std::optional(query);
    }
    return views_.at(name);
}

}  // namespace tapline::sql
