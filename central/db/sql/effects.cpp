#include "central/db/sql/effects.hpp"

#include <algorithm>

#include "central/db/sql/parse_tree.hpp"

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

// The functions that a write runs without naming them. Our own triggers only keep our histories.
// $1 schema or '', $2 table, $3 the bits of pg_trigger.tgtype for the event
// -> schema, function, a column of UPDATE OF
constexpr std::string_view write_calls_sql = R"sql(
SELECT s.nspname, p.proname, f.attname
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace, LATERAL (
    SELECT t.tgfoid, a.attname FROM pg_trigger t
    LEFT JOIN pg_attribute a ON $3::int = 16 AND a.attrelid = c.oid AND a.attnum = ANY(t.tgattr)
    WHERE t.tgrelid = c.oid AND t.tgtype & $3::int <> 0
    UNION ALL
    SELECT d.refobjid, NULL FROM pg_attrdef a
    JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = a.oid
    WHERE $3::int = 4 AND a.adrelid = c.oid AND d.refclassid = 'pg_proc'::regclass) f
JOIN pg_proc p ON p.oid = f.tgfoid JOIN pg_namespace s ON s.oid = p.pronamespace
WHERE $1::name IN ('', n.nspname) AND c.relname = $2::name
    AND s.nspname NOT IN ('pg_catalog', 'tapline')
)sql";

std::int64_t trigger_event_bits(Write::Kind kind) {
    switch (kind) {
        case Write::Kind::insert:
            return 4;
        case Write::Kind::update:
            return 16;
        case Write::Kind::remove:
            return 8 + 32;  // DELETE and TRUNCATE
        case Write::Kind::alter_type:
            break;
    }
    return 0;
}

/// The functions that revisions usually call right after creating one of these extensions.
std::vector<std::string> harmless_functions(std::string_view extension) {
    if (extension == "uuid-ossp") {
        return {
            "uuid_generate_v1",
            "uuid_generate_v1mc",
            "uuid_generate_v3",
            "uuid_generate_v4",
            "uuid_generate_v5"};
    }
    if (extension == "pgcrypto") {
        return {"crypt", "digest", "gen_random_bytes", "gen_random_uuid", "gen_salt", "hmac"};
    }
    return {};
}

}  // namespace

void EffectResolver::define(const std::string& statement) {
    const Tree tree = Tree::parse(statement);
    const Node node = tree.statement();
    const Name table = table_name(node["relation"]);
    if (node.is("CreateFunctionStmt")) {
        planned_.push_back(analyze_function(statement));
    } else if (node.is("CreateExtensionStmt")) {
        for (const std::string& function : harmless_functions(node["extname"].text())) {
            planned_.push_back({{"", function}, {}});
        }
    } else if (node.is("ViewStmt")) {
        planned_views_.emplace(table_name(node["view"]), analyze(node["query"]));
    } else if (node.is("CreateTrigStmt") && function_name(node).schema != "tapline") {
        planned_write_calls_.emplace(table, function_name(node));
    } else if (node.is("CreateStmt") || node.is("AlterTableStmt")) {
        walk(node, [&](std::string_view key, Node inner) {
            if (key == "FuncCall") {
                planned_write_calls_.emplace(table, function_name(inner));
            }
            return true;
        });
    } else if (node.is("RenameStmt") && node["relation"] && !node["subname"]) {
        former_names_.emplace(Name{table.schema, node["newname"].text()}, table);
    }
}

StatementInfo EffectResolver::resolve(StatementInfo info) {
    std::set<Name> seen_calls;
    std::set<Name> seen_tables;
    std::vector<Write> seen_writes;
    const auto is_seen = [&seen_writes](const Write& write) {
        return std::ranges::contains(seen_writes, write);
    };
    for (int depth = 0; seen_calls != info.calls || seen_tables != info.tables() ||
                        !std::ranges::all_of(info.writes, is_seen);
         ++depth) {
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
            if (seen_tables.insert(table).second) {
                add_view(table, next_level);
            }
        }
        for (const Write& write : info.writes) {
            if (!is_seen(write)) {
                seen_writes.push_back(write);
                add_write(write, next_level);
            }
        }
        info.add(next_level);
    }
    return info;
}

void EffectResolver::add_view(const Name& name, StatementInfo& info) {
    if (const auto& stored = stored_view(name)) {
        info.add(*stored);
    }
    for (const auto& [view, query] : planned_views_) {
        if (view.may_be(name)) {
            info.add(query);
        }
    }
    for (const auto& [renamed, former] : former_names_) {
        if (renamed.may_be(name)) {
            info.reads.insert(former);
        }
    }
}

void EffectResolver::add_write(const Write& write, StatementInfo& info) {
    const auto is_target = [&write](const auto& entry) { return entry.first.may_be(write.table); };
    info.may_write_anything |=
        stored_view(write.table).has_value() || std::ranges::any_of(planned_views_, is_target);
    for (const auto& entry : former_names_) {
        if (is_target(entry)) {
            info.writes.push_back(write);
            info.writes.back().table = entry.second;
        }
    }
    for (const auto& entry : planned_write_calls_) {
        if (is_target(entry)) {
            info.calls.insert(entry.second);
        }
    }
    for (const pg::Row row : session_.query(
             write_calls_sql, write.table.schema, write.table.name, trigger_event_bits(write.kind)
         )) {
        if (row.is_null(2) || std::ranges::contains(write.columns, row.text(2))) {
            info.calls.insert(Name{std::string(row.text(0)), std::string(row.text(1))});
        }
    }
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
