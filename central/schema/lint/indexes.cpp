// Indexes, and what else works through a whole table: REINDEX, CLUSTER, VACUUM, REFRESH.
#include <algorithm>

#include <fmt/format.h>

#include "central/schema/lint/dependents.hpp"
#include "central/schema/lint/expression.hpp"
#include "central/schema/lint/statement.hpp"
#include "common/strings.hpp"

namespace tapline::lint {

namespace {

/// WITH (…) options: absent argument and true mean on.
bool option(Node options, std::string_view name) {
    for (const Node each : options.items()) {
        if (each["defname"].text() != name) {
            continue;
        }
        const Node value = each["arg"];
        const std::string word = value["sval"].text();
        return !value || value["boolval"].flag() || value["ival"].number() != 0 ||
               (!word.empty() && word != "false" && word != "off");
    }
    return false;
}

/// Equal expressions have equal fingerprints, wherever they are in the text.
std::string fingerprint(Node expression) {
    std::string text;
    walk(expression, [&](std::string_view key, Node node) {
        text += fmt::format("{} {} ", key, node["ival"].number());
        for (const char* field :
             {"sval", "fval", "kind", "boolop", "nulltesttype", "booltesttype"}) {
            text += node[field].text();
        }
        text += node["boolval"].flag() ? "true" : "";
        return true;
    });
    return text;
}

/// Whether PostgreSQL can attach one of the table's indexes to its parent's index.
bool has_matching_index(const Catalog& catalog, const std::string& table, const Index& wanted) {
    return std::ranges::any_of(catalog.indexes_of(table), [&](const Index* index) {
        return index->columns == wanted.columns && index->also_reads == wanted.also_reads &&
               index->unique == wanted.unique && index->method == wanted.method &&
               index->details == wanted.details && (index->of_constraint || !wanted.of_constraint);
    });
}

Index read_index(Node node, const std::string& table) {
    Index index{.table = table, .unique = node["unique"].flag() && !node["whereClause"]};
    for (const Node each : node["indexParams"].items()) {
        const std::string column = each["name"].text();
        for (const char* field : {"expr", "opclass", "collation"}) {
            index.details += fingerprint(each[field]);
        }
        if (!column.empty()) {
            index.columns.push_back(column);
            continue;
        }
        index.unique = false;
        index.computed = true;
        for (const std::string& mentioned : columns_in(each["expr"])) {
            index.columns.push_back(mentioned);
        }
    }
    if (const Node where = node["whereClause"]) {
        index.computed = true;
        for (const std::string& mentioned : columns_in(where)) {
            index.columns.push_back(mentioned);
        }
    }
    for (const Node each : node["indexIncludingParams"].items()) {
        index.also_reads.insert(each["name"].text());
    }
    index.uses = uses_in(node["indexParams"]);
    index.uses.merge(uses_in(node["whereClause"]));
    index.method = node["accessMethod"].text();
    index.details += fingerprint(node["whereClause"]);
    index.details += index.computed && node["unique"].flag() ? "unique" : "";
    index.details += node["nulls_not_distinct"].flag() ? "nulls not distinct" : "";
    return index;
}

std::string index_name(const Catalog& catalog, Node node, const std::string& table) {
    if (node["idxname"]) {
        return in_schema_of(table, node["idxname"].text());
    }
    std::string name = table.substr(table.rfind('.') + 1);
    for (const char* list : {"indexParams", "indexIncludingParams"}) {
        for (const Node element : node[list].items()) {
            const std::string part = element["name"].text() + function_of(element["expr"]);
            name += "_" + (part.empty() ? "expr" : part);
        }
    }
    return in_schema_of(table, catalog.unused_name(table, name + "_idx"));
}

void judge_build(Statement& s, Node node, const std::string& table, const std::string& object) {
    const Relation* const relation = s.catalog.relation(table);
    const bool only_parent =
        !node["relation"]["inh"].flag() &&
        (relation == nullptr || (relation->access_method.empty() && !relation->from_query) ||
         s.catalog.is_partitioned(table));
    const bool is_table = relation == nullptr || relation->kind == RelationKind::table;
    if (only_parent) {
        return;  // ON ONLY builds nothing
    }
    if (!node["concurrent"].flag()) {
        s.find(
            Hazard::blocks_writes,
            object,
            fmt::format(
                "nobody can {} {} while every row is read", is_table ? "write to" : "refresh", table
            ),
            s.catalog.is_partitioned(table)
                ? "CREATE INDEX ON ONLY the table, build each partition's index by itself, and "
                  "attach those with ALTER INDEX … ATTACH PARTITION"
                : "CREATE INDEX CONCURRENTLY in a revision with transaction=off"
        );
    }
    s.grows_with("table " + table);
    if (node["unique"].flag()) {
        s.find(
            Hazard::fails_on_existing_rows,
            object,
            node["concurrent"].flag()
                ? "the build fails if there are duplicate rows, and leaves an invalid index behind"
                : "the statement fails if existing rows conflict with each other"
        );
    }
}

}  // namespace

bool copy_indexes(Catalog& catalog, const std::string& from, const std::string& to) {
    bool copied = false;
    for (const Index* const index : catalog.indexes_of(from)) {
        if (!has_matching_index(catalog, to, *index)) {
            const std::string name = fmt::format(
                "{}_{}_{}",
                to.substr(to.rfind('.') + 1),
                joined(index->columns, "_"),
                index->of_constraint ? "key" : "idx"
            );
            Index& copy = catalog.indexes[in_schema_of(to, catalog.unused_name(to, name))];
            copy = *index;
            copy.table = to;
            copy.fresh = copied = true;
        }
    }
    return copied;
}

void judge_create_index(Statement& s, Node node) {
    const std::string table = relation_name(node["relation"]);
    Index index = read_index(node, table);
    const std::string name = index_name(s.catalog, node, table);
    const std::string object = "index " + name;
    const bool concurrent = node["concurrent"].flag();
    const bool existing = s.catalog.existing(table);
    s.lock(table, concurrent ? Lock::share_update_exclusive : Lock::share);
    if (concurrent) {
        s.refuse_in_transaction(object, "CREATE INDEX CONCURRENTLY");
    }
    const bool dropped = s.catalog.fresh_objects.contains("no " + object);
    if (concurrent && existing && node["if_not_exists"].flag() && !dropped) {
        s.find(
            Hazard::may_keep_invalid_index,
            object,
            "after a build that failed, IF NOT EXISTS finds the invalid index and reports success"
        );
    }
    if (node["if_not_exists"].flag() && s.catalog.indexes.contains(name)) {
        return;
    }
    if (existing) {
        judge_build(s, node, table, object);
    } else if (s.catalog.holds_rows(table)) {
        s.grows_with("table " + table);
    }
    index.fresh = true;
    s.catalog.indexes[name] = std::move(index);
}

void judge_reindex(Statement& s, Node node) {
    const std::string kind = node["kind"].text();
    const std::string name = relation_name(node["relation"]);
    const bool concurrent = option(node["params"], "concurrently");
    const bool is_index = kind == "REINDEX_OBJECT_INDEX";
    const bool single = is_index || kind == "REINDEX_OBJECT_TABLE";
    const std::string object = is_index ? "index " + name : single ? "table " + name : "database";
    const auto index = s.catalog.indexes.find(name);
    const std::string table =
        is_index && index != s.catalog.indexes.end() ? index->second.table : name;
    if (concurrent || !single || s.catalog.is_partitioned(table)) {
        s.refuse_in_transaction(
            object, concurrent ? "REINDEX CONCURRENTLY" : "REINDEX of many tables"
        );
    }
    s.grows_with(object);
    if (concurrent) {
        s.lock(table, Lock::share_update_exclusive);
        return;
    }
    if (single && !s.catalog.existing(table)) {
        s.slow.clear();
        return;
    }
    s.lock(table, Lock::access_exclusive);
    const char* const safe = "REINDEX … CONCURRENTLY in a revision with transaction=off";
    s.find(
        Hazard::index_build_under_lock,
        object,
        "the index is rebuilt while nobody can read or write it",
        safe
    );
    s.find(
        Hazard::blocks_reads_and_writes,
        object,
        "query planning waits for the index, and writes wait for the table",
        safe
    );
}

void judge_cluster(Statement& s, Node node) {
    const std::string table = relation_name(node["relation"]);
    if (table.empty() || s.catalog.is_partitioned(table)) {
        s.refuse_in_transaction("database", "CLUSTER of many tables");
    }
    if (!table.empty() && !s.catalog.existing(table)) {
        return;
    }
    s.lock(table, Lock::access_exclusive);
    s.grows_with("table " + table);
    s.find(
        Hazard::table_rewrite,
        table.empty() ? "database" : "table " + table,
        "every row is written again in the order of an index",
        "pg_repack, or an index that covers the query"
    );
}

void judge_vacuum(Statement& s, Node node) {
    std::string object = "database";
    const bool full = option(node["options"], "full");
    const bool vacuum = node["is_vacuumcmd"].flag();
    for (const Node each : node["rels"].items()) {
        const std::string table = relation_name(each["relation"]);
        object = "table " + table;
        s.lock(table, full ? Lock::access_exclusive : Lock::share_update_exclusive);
    }
    if (!vacuum) {
        return;
    }
    s.refuse_in_transaction(object, "VACUUM");
    if (full && (object == "database" || !s.locks.empty())) {
        s.find(
            Hazard::table_rewrite,
            object,
            "VACUUM FULL writes every row into a new file",
            "plain VACUUM, or pg_repack"
        );
    }
}

void judge_refresh(Statement& s, Node node) {
    const std::string view = relation_name(node["relation"]);
    const std::string object = "materialized view " + view;
    if (!s.catalog.existing(view)) {
        return;
    }
    s.grows_with(object);
    if (node["concurrent"].flag()) {
        s.lock_view(view, Lock::exclusive);
        return;
    }
    s.lock_view(view, Lock::access_exclusive);
    s.find(
        Hazard::blocks_reads_and_writes,
        object,
        "nobody can read it until its query finishes",
        node["skipData"].flag()
            ? "leave WITH NO DATA out, or keep the revision short"
            : "REFRESH MATERIALIZED VIEW CONCURRENTLY, which needs a unique index"
    );
    if (node["skipData"].flag()) {
        s.find(Hazard::breaks_clients, object, "reading it fails until it is refreshed with data");
    }
}

}  // namespace tapline::lint
