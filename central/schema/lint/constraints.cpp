// ALTER TABLE … ADD, VALIDATE and DROP CONSTRAINT.
#include <algorithm>

#include <fmt/format.h>

#include "central/schema/lint/dependents.hpp"
#include "central/schema/lint/expression.hpp"
#include "central/schema/lint/statement.hpp"
#include "common/strings.hpp"

namespace tapline::lint {

namespace {

std::string constraint_object(const std::string& table, const std::string& name) {
    return name.empty() ? "table " + table : fmt::format("table {} constraint {}", table, name);
}

std::string default_name(const std::string& table, const Constraint& constraint) {
    auto columns = constraint.columns;
    columns.insert(columns.end(), constraint.included.begin(), constraint.included.end());
    const std::string bare = table.substr(table.rfind('.') + 1);
    const std::string list = joined(columns, "_");
    switch (constraint.kind) {
        case ConstraintKind::primary_key:
            return bare + "_pkey";
        case ConstraintKind::unique:
            return fmt::format("{}_{}_key", bare, list);
        case ConstraintKind::foreign_key:
            return fmt::format("{}_{}_fkey", bare, list);
        case ConstraintKind::exclusion:
            return fmt::format("{}_{}_excl", bare, list);
        case ConstraintKind::check:
            break;
    }
    if (constraint.is_not_null) {
        return fmt::format("{}_{}_not_null", bare, list);
    }
    return columns.size() == 1 ? fmt::format("{}_{}_check", bare, list) : bare + "_check";
}

ConstraintKind kind_of(const std::string& word) {
    if (word == "CONSTR_PRIMARY") {
        return ConstraintKind::primary_key;
    }
    if (word == "CONSTR_UNIQUE") {
        return ConstraintKind::unique;
    }
    if (word == "CONSTR_FOREIGN") {
        return ConstraintKind::foreign_key;
    }
    return word == "CONSTR_EXCLUSION" ? ConstraintKind::exclusion : ConstraintKind::check;
}

bool may_be_null(const Catalog& catalog, const std::string& table, const Constraint& key) {
    return std::any_of(key.columns.begin(), key.columns.end(), [&](const std::string& each) {
        const Column* const column = catalog.column(table, each);
        const Relation* const relation = catalog.relation(table);
        const bool nullable =
            column != nullptr ? !column->not_null : relation != nullptr && relation->from_query;
        return nullable && !is_checked_not_null(catalog, table, each);
    });
}

/// USING INDEX: the index is there already; a nullable column of a primary key is read through.
void judge_using_index(
    Statement& s, const std::string& table, const std::string& index, Constraint& added
) {
    const auto found = s.catalog.indexes.find(in_schema_of(table, index));
    if (found != s.catalog.indexes.end()) {
        added.columns = found->second.columns;
        added.included.assign(found->second.also_reads.begin(), found->second.also_reads.end());
    }
    if (added.kind != ConstraintKind::primary_key || !s.catalog.existing(table)) {
        return;
    }
    auto tables = s.catalog.descendants(table);
    tables.insert(table);
    if (std::ranges::any_of(tables, [&](const std::string& name) {
            return may_be_null(s.catalog, name, added);
        })) {
        const std::string object = constraint_object(table, added.name);
        s.find(
            Hazard::full_scan_under_lock,
            object,
            "a column of the key is nullable, so every row is read for NULLs"
        );
        s.find(
            Hazard::fails_on_existing_rows,
            object,
            "the statement fails if a column of the key holds a NULL"
        );
        s.grows_with("table " + table);
    }
}

void judge_built_constraint(Statement& s, const std::string& table, const Constraint& added) {
    const std::string object = constraint_object(table, added.name);
    s.find(
        Hazard::index_build_under_lock,
        object,
        "its index is built while nobody can read or write the table",
        added.kind == ConstraintKind::exclusion
            ? "an exclusion constraint has no weaker form; add it at a quiet time"
            : safe_key_build(s.catalog, table)
    );
    if (!s.catalog.all_blank(table, added.columns) || added.kind == ConstraintKind::primary_key) {
        s.find(
            Hazard::fails_on_existing_rows,
            object,
            "the statement fails if existing rows conflict with each other"
        );
    }
    s.grows_with("table " + table);
}

void judge_check(Statement& s, const std::string& table, const Constraint& added) {
    const std::string object = constraint_object(table, added.name);
    s.find(
        Hazard::full_scan_under_lock,
        object,
        "every row is checked while nobody can read or write the table"
    );
    if (!s.catalog.all_blank(table, added.columns) || !added.never_null.empty()) {
        s.find(
            Hazard::fails_on_existing_rows,
            object,
            "the statement fails if an existing row violates the CHECK"
        );
    }
    s.grows_with("table " + table);
}

/// CHECK (c IS NOT NULL) beside NOT NULL says nothing more.
bool is_redundant(const Relation& relation, const Constraint& constraint) {
    return constraint.kind == ConstraintKind::check && !constraint.is_not_null &&
           constraint.columns.size() == 1 &&
           constraint.never_null.contains(constraint.columns.front()) &&
           constraint.constants.empty() && relation.column(constraint.columns.front()) != nullptr &&
           relation.column(constraint.columns.front())->not_null;
}

Constraint read_constraint(
    const Catalog& catalog, Node node, const std::string& table, const std::string& column
) {
    Constraint result;
    result.kind = kind_of(node["contype"].text());
    result.columns = node["keys"].strings();
    if (result.kind == ConstraintKind::foreign_key) {
        result.columns = node["fk_attrs"].strings();
        result.references = relation_name(node["pktable"]);
        result.referenced_columns = node["pk_attrs"].strings();
        for (const char* field :
             {"fk_matchtype", "fk_upd_action", "fk_del_action", "deferrable", "initdeferred"}) {
            result.key_options += node[field].flag() ? field : node[field].text();
        }
    } else if (result.kind == ConstraintKind::check) {
        const auto mentioned = columns_in(node["raw_expr"]);
        result.columns.assign(mentioned.begin(), mentioned.end());
        result.uses = uses_in(node["raw_expr"]);
        result.constants = constants_in(node["raw_expr"]);
        result.never_null = never_null_in(node["raw_expr"]);
        result.condition = read_condition(node["raw_expr"]);
    } else if (result.kind == ConstraintKind::exclusion) {
        result.computed_from = columns_in(node["where_clause"]);
        for (const Node pair : node["exclusions"].items()) {
            for (const Node each : pair["items"].items()) {
                if (each.is("IndexElem")) {
                    result.columns.push_back(each["name"].text());
                    result.computed_from.merge(columns_in(each["expr"]));
                }
            }
        }
    }
    if (result.columns.empty() && !column.empty()) {
        result.columns = {column};
    }
    result.enforced = !node["not_enforced"].flag();
    result.valid = result.enforced && !node["skip_validation"].flag();
    result.fresh = true;
    result.is_not_null = node["is_not_null"].flag() || node["contype"].text() == "CONSTR_NOTNULL";
    result.no_inherit = node["is_no_inherit"].flag();
    result.included = node["including"].strings();
    if (node["access_method"] || node["is_temporal"]) {
        result.method = node["is_temporal"] ? "gist" : node["access_method"].text();
    }
    result.name = node["conname"].text();
    if (result.name.empty()) {
        result.name = node["indexname"].text();
    }
    if (result.name.empty()) {
        result.name = catalog.unused_name(table, default_name(table, result));
    }
    return result;
}

void mark_not_null(Statement& s, const std::string& table, const Constraint& constraint) {
    if (constraint.kind == ConstraintKind::primary_key ||
        (constraint.is_not_null && constraint.valid)) {
        for (const std::string& name : constraint.columns) {
            if (Column* const column = s.known_column(table, name)) {
                column->not_null = true;
            }
        }
    }
}

void store_constraint(Statement& s, const std::string& table, Constraint constraint) {
    Relation& relation = s.catalog.assume_relation(table);
    mark_not_null(s, table, constraint);
    add_index_of(s.catalog, table, constraint);
    relation.drop_constraint(constraint.name);
    relation.constraints.push_back(std::move(constraint));
}

}  // namespace

void add_inline_constraint(
    Statement& s, const std::string& table, Node node, const std::string& column
) {
    const std::string kind = node["contype"].text();
    if (kind_of(kind) == ConstraintKind::check && kind != "CONSTR_CHECK" &&
        (kind != "CONSTR_NOTNULL" || (!node["conname"] && !node["is_no_inherit"]))) {
        return;
    }
    Constraint constraint = read_constraint(s.catalog, node, table, column);
    constraint.valid = constraint.enforced;  // CREATE TABLE ignores NOT VALID
    if (!constraint.references.empty()) {
        s.lock(constraint.references, Lock::share_row_exclusive, true);
        // Our own released revisions run in a hold.
        if (s.catalog.existing(constraint.references) && !table.starts_with("tapline.") &&
            constraint.references != table) {
            s.transaction.referenced = constraint.references;
        }
    }
    store_constraint(s, table, std::move(constraint));
}

bool is_checked_not_null(
    const Catalog& catalog, const std::string& table, const std::string& column
) {
    const Relation* const relation = catalog.relation(table);
    if (const Column* const known = catalog.column(table, column)) {
        const Type type = catalog.resolve_domain(known->type).base;
        if (!type.array && catalog.derived_types.contains(type.name) &&
            catalog.derived_types.at(type.name).is_composite) {
            return false;  // IS NOT NULL tests the fields of a row, not the row itself
        }
    }
    const auto proves = [&](const Constraint& each) {
        return each.valid && each.never_null.contains(column);
    };
    return relation != nullptr &&
           std::any_of(relation->constraints.begin(), relation->constraints.end(), proves);
}

void add_index_of(Catalog& catalog, const std::string& table, const Constraint& constraint) {
    const bool unique =
        constraint.kind == ConstraintKind::primary_key || constraint.kind == ConstraintKind::unique;
    if (unique || constraint.kind == ConstraintKind::exclusion) {
        auto also_reads = constraint.computed_from;
        also_reads.insert(constraint.included.begin(), constraint.included.end());
        catalog.indexes[in_schema_of(table, constraint.name)] = {
            table,
            constraint.columns,
            unique,
            constraint.fresh,
            !constraint.computed_from.empty(),
            also_reads,
            constraint.method,
            "",
            true};
    }
}

void judge_foreign_key(
    Statement& s, const std::string& table, const Constraint& key, bool validated
) {
    s.lock(table, Lock::share_row_exclusive);
    s.lock(key.references, Lock::share_row_exclusive, true);
    if (!validated || !s.catalog.existing(table)) {
        return;
    }
    const std::string object = constraint_object(table, key.name);
    s.find(
        Hazard::blocks_writes,
        object,
        fmt::format(
            "nobody can write to {} or {} while every row is looked up", table, key.references
        ),
        "ADD CONSTRAINT … FOREIGN KEY … NOT VALID, then VALIDATE CONSTRAINT in a later revision"
    );
    if (!s.catalog.all_blank(table, key.columns)) {
        s.find(
            Hazard::fails_on_existing_rows,
            object,
            "the statement fails if an existing row refers to a missing row"
        );
    }
    s.grows_with("table " + table);
}

void judge_add_constraint(Statement& s, const std::string& table, Node node) {
    Constraint added = read_constraint(s.catalog, node, table, "");
    const std::string index = node["indexname"].text();
    const bool existing = s.catalog.existing(table);
    if (added.kind == ConstraintKind::foreign_key) {
        judge_foreign_key(s, table, added, added.valid);
    } else {
        s.lock(table, Lock::access_exclusive);
        if (!index.empty()) {
            judge_using_index(s, table, index, added);
        } else if (added.is_not_null && added.valid) {
            judge_set_not_null(s, table, joined(added.columns));
        } else if (existing && added.kind != ConstraintKind::check) {
            judge_built_constraint(s, table, added);
        } else if (existing && added.valid) {
            judge_check(s, table, added);
        }
    }
    if (!added.valid) {
        s.transaction.unvalidated.insert(table + " " + added.name);
    }
    if (!index.empty()) {
        s.catalog.indexes.erase(in_schema_of(table, index));
    }
    store_constraint(s, table, std::move(added));
}

void judge_validate_constraint(Statement& s, const std::string& table, const std::string& name) {
    Relation* const relation = s.catalog.relation(table);
    Constraint* const constraint = relation == nullptr ? nullptr : relation->constraint(name);
    if (constraint != nullptr && !constraint->references.empty()) {
        s.lock(
            constraint->references,
            constraint->enforced ? Lock::row_share : Lock::share_row_exclusive,
            true
        );
    }
    if (constraint != nullptr && constraint->valid) {
        return;
    }
    if (constraint != nullptr) {
        constraint->valid = constraint->enforced = true;
        mark_not_null(s, table, *constraint);
    }
    if (!s.catalog.existing(table)) {
        return;
    }
    if (s.transaction.unvalidated.contains(table + " " + name)) {
        s.find(
            Hazard::validate_in_same_transaction,
            constraint_object(table, name),
            "the lock of ADD CONSTRAINT is kept while every row is read"
        );
        return;
    }
    if (stops_writes(s.strongest())) {
        s.find(
            stops_everybody(s.strongest()) ? Hazard::full_scan_under_lock : Hazard::blocks_writes,
            constraint_object(table, name),
            fmt::format(
                "every row is checked while the statement holds {}", to_string(s.strongest())
            ),
            "VALIDATE CONSTRAINT in a revision of its own; replace a NOT ENFORCED key with a NOT "
            "VALID one first"
        );
    }
    s.grows_with("table " + table);
}

void judge_drop_constraint(Statement& s, const std::string& table, const std::string& name) {
    Relation* const relation = s.catalog.relation(table);
    Constraint* const constraint = relation == nullptr ? nullptr : relation->constraint(name);
    const bool fresh = constraint != nullptr && constraint->fresh;
    const bool redundant = constraint != nullptr && is_redundant(*relation, *constraint);
    if (constraint != nullptr && !constraint->references.empty()) {
        s.lock(constraint->references, Lock::access_exclusive, true);
    }
    if (relation != nullptr) {
        for (Column& column : relation->columns) {
            // From PostgreSQL 18 on, every NOT NULL is a constraint with a name.
            if (constraint != nullptr ? constraint->is_not_null &&
                                            std::ranges::contains(constraint->columns, column.name)
                                      : name.ends_with("_" + column.name + "_not_null")) {
                column.not_null = false;
            }
        }
        relation->drop_constraint(name);
        s.catalog.indexes.erase(in_schema_of(table, name));
    }
    if (s.catalog.existing(table) && !fresh && !redundant &&
        !s.made_again(fmt::format("constraint {} on {}", name, table))) {
        s.find(
            Hazard::relaxes_integrity,
            constraint_object(table, name),
            "rows that violate the constraint are accepted from now on"
        );
    }
}

}  // namespace tapline::lint
