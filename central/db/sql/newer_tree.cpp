#include "central/db/sql/newer_tree.hpp"

#include <string>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "central/db/sql/parse_tree.hpp"

namespace tapline::sql {

namespace {

using nlohmann::json;

constexpr int first_newer_version = 180'000;

void convert_constraint(json& constraint) {
    const Node node(&constraint);
    const std::string type = node["contype"].text();
    if ((type == "CONSTR_CHECK" || type == "CONSTR_FOREIGN") && !node["is_enforced"].flag()) {
        constraint["not_enforced"] = true;
    }
    if (node["generated_kind"].text() == "v") {
        constraint["is_virtual"] = true;
    }
    if (node["without_overlaps"].flag() || node["fk_with_period"].flag()) {
        constraint["is_temporal"] = true;
    }
}

/// A NOT NULL that stands apart from its column becomes a CHECK.
void convert_table_element(json& element) {
    if (Node(&element)["contype"].text() != "CONSTR_NOTNULL") {
        return;
    }
    json& constraint = element["Constraint"];
    json& test = constraint["raw_expr"]["NullTest"];
    test["nulltesttype"] = "IS_NOT_NULL";
    test["arg"]["ColumnRef"]["fields"] = std::move(constraint["keys"]);
    constraint.erase("keys");
    constraint["contype"] = "CONSTR_CHECK";
    constraint["is_not_null"] = true;
    constraint["is_enforced"] = true;
}

/// In a column's definition, NOT ENFORCED is an item of its own after its constraint.
void convert_column_constraints(json& constraints) {
    json* previous = nullptr;
    for (json& item : constraints) {
        const std::string type = Node(&item)["contype"].text();
        if (!type.starts_with("CONSTR_ATTR_")) {
            previous = &item;
        } else if (type == "CONSTR_ATTR_NOT_ENFORCED" && previous != nullptr) {
            (*previous)["Constraint"]["not_enforced"] = true;
        }
    }
}

/// A change of enforcement gets the subcommand that has the same effect on locks and rows.
void convert_subcommands(json& commands) {
    json converted = json::array();
    for (json& command : commands) {
        if (const Node change = Node(&command)["def"]; change["alterEnforceability"].flag()) {
            json& added = converted.emplace_back()["AlterTableCmd"];
            added["name"] = change["conname"].text();
            added["subtype"] =
                change["is_enforced"].flag() ? "AT_ValidateConstraint" : "AT_DropConstraint";
        } else if (change) {
            convert_table_element(command["AlterTableCmd"]["def"]);
        }
        converted.push_back(std::move(command));
    }
    commands = std::move(converted);
}

void convert_object(json& object) {
    if (object.contains("returningClause")) {
        object["returningList"] = std::move(object["returningClause"]["exprs"]);
        object["returningClause"].erase("exprs");
    }
    if (object.contains("contype")) {
        convert_constraint(object);
    }
    if (object.contains("constraints")) {
        convert_column_constraints(object["constraints"]);
    }
    if (object.contains("tableElts")) {
        for (json& element : object["tableElts"]) {
            convert_table_element(element);
        }
    }
    if (object.contains("cmds")) {
        convert_subcommands(object["cmds"]);
    }
}

}  // namespace

void convert_newer_tree(json& tree) {
    if (Node(&tree)["version"].number() < first_newer_version) {
        return;
    }
    // A tree can be too deep for recursion.
    std::vector<json*> pending{&tree};
    while (!pending.empty()) {
        json& value = *pending.back();
        pending.pop_back();
        if (value.is_object()) {
            convert_object(value);
        }
        for (json& child : value) {
            if (child.is_structured()) {
                pending.push_back(&child);
            }
        }
    }
}

}  // namespace tapline::sql
