// RENAME and SET SCHEMA.
#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "central/schema/lint/dependents.hpp"
#include "central/schema/lint/statement.hpp"

namespace tapline::lint {

namespace {

/// Names that no client's SQL holds.
bool is_internal(std::string_view type) {
    constexpr std::array<std::string_view, 8> types = {
        "OBJECT_INDEX",
        "OBJECT_TABCONSTRAINT",
        "OBJECT_DOMCONSTRAINT",
        "OBJECT_TRIGGER",
        "OBJECT_POLICY",
        "OBJECT_RULE",
        "OBJECT_STATISTIC_EXT",
        "OBJECT_EVENT_TRIGGER"};
    return std::ranges::contains(types, type);
}

bool is_relation(std::string_view type) {
    constexpr std::array<std::string_view, 5> types = {
        "OBJECT_TABLE", "OBJECT_VIEW", "OBJECT_MATVIEW", "OBJECT_FOREIGN_TABLE", "OBJECT_SEQUENCE"};
    return std::ranges::contains(types, type);
}

void follow_rename(
    Catalog& catalog, const std::string& word, const std::string& from, const std::string& to
) {
    if (word == "relation") {
        catalog.rename_relation(from, to);
        rename_uses(catalog, word, from, to);
    } else if (word == "function") {
        catalog.functions.rename(from, to);
        rename_uses(catalog, word, from, to);
    }
    // A table is also a type.
    if (word == "relation" || word == "type" || word == "domain") {
        catalog.rename_type(from, to);
        rename_uses(catalog, "type", from, to);
    }
}

void rename_relation(Statement& s, Node node, const std::string& word) {
    const std::string from = relation_name(node["relation"]);
    const std::string to = in_schema_of(from, node["newname"].text());
    if (s.catalog.indexes.contains(from)) {
        return;  // ALTER TABLE renames indexes too
    }
    // A view under the old name, in the same transaction, keeps older clients working.
    if (s.catalog.existing(from) && !s.made_again("relation " + from)) {
        s.find(
            Hazard::breaks_clients,
            word + " " + from,
            "SQL that uses the old name fails from now on"
        );
    }
    s.catalog.assume_relation(from);
    follow_rename(s.catalog, "relation", from, to);
    if (s.transaction.locked.erase(from) > 0) {
        s.transaction.locked.insert(to);
    }
    s.lock(to, Lock::access_exclusive);
}

void rename_in_catalog(
    Catalog& catalog, const std::string& table, const std::string& from, const std::string& to
) {
    Relation* const relation = catalog.relation(table);
    if (relation == nullptr) {
        return;
    }
    if (Column* const column = relation->column(from)) {
        column->name = to;
    }
    const auto rename_in = [&](auto& columns) {
        if (columns.erase(from) > 0) {
            columns.insert(to);
        }
    };
    for (Constraint& each : relation->constraints) {
        std::replace(each.columns.begin(), each.columns.end(), from, to);
        rename_in(each.never_null);
        rename_in(each.computed_from);
        each.condition.rename_column(from, to);
    }
    for (const std::string& name : catalog.indexes.maybe_linked(table)) {
        if (Index& index = catalog.indexes[name]; index.table == table) {
            std::ranges::replace(index.columns, from, to);
            rename_in(index.also_reads);
        }
    }
    std::ranges::replace(relation->partition_key, from, to);
    relation->bound.rename_column(from, to);
    for (const std::string& name : catalog.relations.maybe_linked("key " + table)) {
        for (Constraint& key : catalog.relations[name].constraints) {
            if (key.references == table) {
                std::ranges::replace(key.referenced_columns, from, to);
            }
        }
    }
}

void rename_column(Statement& s, Node node) {
    const std::string table = relation_name(node["relation"]);
    const std::string from = node["subname"].text();
    const std::string to = node["newname"].text();
    s.lock(table, Lock::access_exclusive);
    if (s.catalog.existing_column(table, from)) {
        s.find(
            Hazard::breaks_clients,
            fmt::format("{} {} column {}", object_word(node["relationType"].text()), table, from),
            "SQL that uses the old name fails from now on",
            "add a new column, keep both filled, switch the clients to the new column, then drop "
            "the old one"
        );
    }
    for (const Dependent& user : dependents_of_column(s.catalog, table, from)) {
        user.uses->insert("column " + to);
    }
    s.gone_columns.emplace_back(table, from);
    rename_in_catalog(s.catalog, table, from, to);
    for (const std::string& child : s.catalog.descendants(table)) {
        rename_in_catalog(s.catalog, child, from, to);
    }
}

void rename_internal(Statement& s, Node node, std::string_view type) {
    const std::string relation = relation_name(node["relation"]);
    const std::string to = node["newname"].text();
    if (type == "OBJECT_INDEX") {
        s.catalog.indexes.rename(relation, in_schema_of(relation, to));
        return;
    }
    if (type == "OBJECT_TABCONSTRAINT") {
        s.lock(relation, Lock::access_exclusive);
        Relation* const table = s.catalog.relation(relation);
        if (Constraint* const found =
                table == nullptr ? nullptr : table->constraint(node["subname"].text())) {
            found->name = to;
        }
    } else if (!relation.empty()) {
        s.lock(relation, Lock::access_exclusive);
        auto& parts = s.catalog.assume_relation(relation).parts;
        if (auto part = parts.extract(object_word(type) + " " + node["subname"].text())) {
            parts[object_word(type) + " " + to] = std::move(part.mapped());
        }
    }
}

/// Types, functions, schemas, roles.
std::string name_of(Node node) {
    const Node object = node["object"];
    if (object.is("ObjectWithArgs")) {
        return dotted(object["objname"].strings());
    }
    if (object.is("List")) {
        return dotted(object["items"].strings());
    }
    const std::string relation = relation_name(node["relation"]);
    return relation.empty() ? node["subname"].text() : relation;
}

}  // namespace

void judge_rename(Statement& s, Node node) {
    const std::string type = node["renameType"].text();
    const std::string word = object_word(type);
    if (type == "OBJECT_COLUMN") {
        rename_column(s, node);
    } else if (is_relation(type)) {
        rename_relation(s, node, word);
    } else if (is_internal(type)) {
        rename_internal(s, node, type);
    } else {
        const std::string object =
            type == "OBJECT_ATTRIBUTE" ? "type " + name_of(node) : word + " " + name_of(node);
        const auto domain = s.catalog.domains.find(name_of(node));
        const bool fresh = domain != s.catalog.domains.end() && domain->second.fresh;
        if (!fresh && !s.catalog.fresh_objects.contains(object)) {
            s.find(Hazard::breaks_clients, object, "SQL that uses the old name fails from now on");
        }
        follow_rename(
            s.catalog, word, name_of(node), in_schema_of(name_of(node), node["newname"].text())
        );
    }
}

void judge_set_schema(Statement& s, Node node) {
    const std::string type = node["objectType"].text();
    const std::string word = object_word(type);
    const std::string name = name_of(node);
    const std::string moved = dotted({node["newschema"].text(), name.substr(name.rfind('.') + 1)});
    follow_rename(s.catalog, word, name, moved);
    if (is_relation(type)) {
        s.lock(name, Lock::access_exclusive);
    }
    if ((is_relation(type) && !s.catalog.existing(name)) ||
        s.catalog.fresh_objects.contains(word + " " + name)) {
        return;
    }
    s.find(
        Hazard::breaks_clients,
        word + " " + name,
        "existing SQL still looks for it in the old schema"
    );
    if (is_relation(type)) {
        follow_rename(s.catalog, "relation", name, moved);
    }
}

}  // namespace tapline::lint
