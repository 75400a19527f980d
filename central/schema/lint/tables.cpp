// CREATE TABLE, AS and VIEW: what is new is nobody's problem, what it refers to may be.
#include <algorithm>

#include <fmt/format.h>

#include "central/schema/lint/bounds.hpp"
#include "central/schema/lint/dependents.hpp"
#include "central/schema/lint/expression.hpp"
#include "central/schema/lint/statement.hpp"
#include "common/strings.hpp"

namespace tapline::lint {

namespace {

/// Bits of TableLikeClause.options.
constexpr std::int64_t like_constraints = 1 << 2;
constexpr std::int64_t like_generated = 1 << 4;
constexpr std::int64_t like_indexes = 1 << 6;

/// `like` is the LIKE clause, or nothing for a parent table.
void copy_definition(Catalog& catalog, const std::string& from, const std::string& to, Node like) {
    const std::int64_t options =
        like ? like["options"].number() : like_constraints | like_generated;
    Relation& relation = *catalog.relation(to);
    relation.complete = false;
    const Relation* const source = catalog.relation(from);
    if (source == nullptr || from == to) {
        return;
    }
    relation.from_query = relation.from_query || source->from_query;
    for (Column column : source->columns) {
        column.fresh = true;
        column.is_virtual = column.is_virtual && (options & like_generated) != 0;
        relation.columns.push_back(std::move(column));
    }
    for (Constraint check : source->constraints) {
        if (check.no_inherit && !like) {
            Column* const column =
                check.is_not_null ? relation.column(joined(check.columns)) : nullptr;
            if (column != nullptr) {
                column->not_null = false;
            }
        } else if (check.kind == ConstraintKind::check && (options & like_constraints) != 0) {
            check.fresh = true;
            check.valid = check.enforced;
            relation.constraints.push_back(std::move(check));
        }
    }
    if ((options & like_indexes) != 0) {
        copy_indexes(catalog, from, to);
    }
}

void add_elements(Statement& s, const std::string& table, Relation& relation, Node node) {
    const auto elements = node["tableElts"].items();
    for (const Node each : elements) {
        if (each.is("ColumnDef")) {
            Column column = read_column(each);
            column.fresh = true;
            relation.columns.push_back(std::move(column));
        } else if (each.is("TableLikeClause")) {
            copy_definition(s.catalog, relation_name(each["relation"]), table, each);
        }
    }
    for (const Node each : elements) {
        for (const Node constraint : each["constraints"].items()) {
            add_inline_constraint(s, table, constraint, each["colname"].text());
        }
        if (each.is("Constraint")) {
            add_inline_constraint(s, table, each, "");
        }
    }
}

/// Whether the name may mean a known table, under some search path.
bool may_exist(const Catalog& catalog, Node table) {
    const std::string name = relation_name(table);
    const auto namesakes = catalog.relations.maybe_linked("name " + table["relname"].text());
    return catalog.relations.contains(name) ||
           std::ranges::any_of(namesakes, [&](const std::string& other) {
               return !table["schemaname"] && other.ends_with("." + name) &&
                      !other.starts_with("tapline.");
           });
}

}  // namespace

std::string collation_of(Node definition) {
    const auto names = definition["collClause"]["collname"].strings();
    return names.empty() ? "" : names.back();
}

Column read_column(Node definition) {
    Column column;
    column.name = definition["colname"].text();
    column.type = type_of(definition["typeName"]);
    column.collation = collation_of(definition);
    if (is_serial(column.type)) {
        const std::string& name = column.type.name;
        const bool big = name == "bigserial" || name == "serial8";
        const bool small = name == "smallserial" || name == "serial2";
        column.type.name = big ? "int8" : small ? "int2" : "int4";
        column.not_null = column.has_default = true;
    }
    column.has_default = column.has_default || definition["raw_default"];
    for (const Node each : definition["constraints"].items()) {
        const std::string kind = each["contype"].text();
        column.is_virtual = column.is_virtual || each["is_virtual"].flag();
        if (kind == "CONSTR_NOTNULL" || kind == "CONSTR_PRIMARY" || kind == "CONSTR_IDENTITY") {
            column.not_null = true;
        }
        if (kind == "CONSTR_DEFAULT" || kind == "CONSTR_IDENTITY" || kind == "CONSTR_GENERATED") {
            column.has_default = column.has_default || !is_null_constant(each["raw_expr"]);
            column.is_generated = kind == "CONSTR_GENERATED";
            column.uses = uses_in(each["raw_expr"]);
        }
    }
    return column;
}

void judge_create_table(Statement& s, Node node) {
    const std::string name = relation_name(node["relation"]);
    if (node["if_not_exists"].flag() && may_exist(s.catalog, node["relation"])) {
        return;
    }
    if (const Relation* const known = s.catalog.relation(name);
        known != nullptr && !known->fresh && known->complete && !node["relation"]["schemaname"]) {
        s.find(
            Hazard::cannot_be_checked,
            "table " + name,
            "a table of this name exists; if the search path puts the new one into another schema, "
            "lint can't tell them apart",
            "name the new table's schema"
        );
    }
    s.catalog.drop_relation(name);
    Relation& relation = s.catalog.relations[name];
    relation.access_method = node["accessMethod"] ? node["accessMethod"].text() : "heap";
    relation.fresh = true;
    relation.uses = uses_in(node["ofTypename"]);
    relation.uses.merge(uses_in(node["partspec"]));
    relation.unlogged = node["relation"]["relpersistence"].text() == "u";
    for (const Node part : node["partspec"]["partParams"].items()) {
        relation.partition_key.push_back(part["name"].text());
    }
    for (const Node parent : node["inhRelations"].items()) {
        copy_definition(s.catalog, relation_name(parent), name, {});
        if (!node["partbound"]) {
            relation.inherits.insert(relation_name(parent));
            s.lock(relation_name(parent), Lock::share_update_exclusive);
        }
    }
    add_elements(s, name, relation, node);
    const auto parents = node["inhRelations"].items();
    if (node["partbound"] && !parents.empty()) {
        judge_new_partition(s, relation_name(parents.front()), name, node["partbound"]);
    }
}

void judge_create_table_as(Statement& s, Node node) {
    const std::string name = relation_name(node["into"]["rel"]);
    judge_select(s, node["query"]);
    if (node["if_not_exists"].flag() && s.catalog.relation(name) != nullptr) {
        return;
    }
    std::string scanned;
    Relation relation{.fresh = true, .complete = false, .from_query = true};
    relation.access_method =
        node["into"]["accessMethod"] ? node["into"]["accessMethod"].text() : "heap";
    relation.large = !is_bounded_query(s.catalog, node["query"], scanned);
    if (node["objtype"].text() == "OBJECT_MATVIEW") {
        relation.kind = RelationKind::materialized_view;
        relation.uses = uses_in(node["query"]);
    }
    s.catalog.relations[name] = std::move(relation);
}

void judge_create_view(Statement& s, Node node) {
    const std::string name = relation_name(node["view"]);
    if (s.catalog.relation(name) != nullptr) {
        s.lock_view(name, Lock::access_exclusive);
    } else {
        s.catalog.relations[name] =
            Relation{.kind = RelationKind::view, .fresh = true, .complete = false};
    }
    s.catalog.relations[name].uses = uses_in(node["query"]);
}

}  // namespace tapline::lint
