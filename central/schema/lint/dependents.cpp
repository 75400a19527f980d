#include "central/schema/lint/dependents.hpp"

#include <algorithm>

#include "central/schema/lint/expression.hpp"
#include "common/strings.hpp"

namespace tapline::lint {

namespace {

void add_dependents_in(
    const std::string& table,
    Relation& relation,
    const std::string& used,
    std::vector<Dependent>& all
) {
    using Kind = Dependent::Kind;
    all.push_back({Kind::relation, table, "", &relation.uses});
    for (Column& column : relation.columns) {
        if (used == "type " + column.type.name || used == "collation " + column.collation) {
            all.push_back({Kind::column, column.name, table});
        }
        all.push_back(
            {column.is_generated ? Kind::column : Kind::default_value,
             column.name,
             table,
             &column.uses}
        );
    }
    for (Constraint& constraint : relation.constraints) {
        all.push_back({Kind::constraint, constraint.name, table, &constraint.uses});
    }
    for (auto& [name, part] : relation.parts) {
        all.push_back({Kind::part, name, table, &part.uses});
    }
}

}  // namespace

Uses uses_in(Node definition) {
    Uses uses;
    for (const std::string& table : tables_in(definition)) {
        uses.insert("relation " + table);
    }
    walk(definition, [&uses](std::string_view key, Node node) {
        if (node["funcname"]) {
            uses.insert("function " + dotted(node["funcname"].strings()));
        } else if (node["names"]) {
            uses.insert("type " + dotted(node["names"].strings()));
        } else if (key == "A_Star") {
            uses.insert("column *");
        }
        const auto arguments = std::ranges::contains(node["funcname"].strings(), "nextval")
                                   ? node["args"].items()
                                   : std::vector<Node>();
        for (const Node sequence : arguments) {
            uses.insert("relation " + dotted(split_at(constant_text(sequence).value_or(""), '.')));
        }
        for (const char* list : {"fields", "columns", "usingClause"}) {
            for (const std::string& name : node[list].strings()) {
                uses.insert("column " + name);
            }
        }
        return true;
    });
    return uses;
}

std::vector<Dependent> dependents_of(Catalog& catalog, const std::string& used) {
    using Kind = Dependent::Kind;
    std::vector<Dependent> all;
    for (const std::string& name : catalog.relations.maybe_linked(used)) {
        add_dependents_in(name, catalog.relations[name], used, all);
    }
    for (const std::string& name : catalog.indexes.maybe_linked(used)) {
        all.push_back(
            {Kind::index, name, catalog.indexes.at(name).table, &catalog.indexes[name].uses}
        );
    }
    for (const std::string& name : catalog.functions.maybe_linked(used)) {
        all.push_back({Kind::function, name, "", &catalog.functions[name].uses});
    }
    const auto add_types = [&](auto& types) {
        for (const auto& [name, type] : types) {
            if (type.uses.contains(used)) {
                all.push_back({Kind::type, name, "", &types[name].uses});
            }
        }
    };
    add_types(catalog.domains);
    add_types(catalog.derived_types);
    std::erase_if(all, [&used](const Dependent& each) {
        return each.uses != nullptr && !each.uses->contains(used);
    });
    return all;
}

std::vector<Dependent> dependents_of_column(
    Catalog& catalog, const std::string& table, const std::string& column
) {
    std::vector<Dependent> all = dependents_of(catalog, "relation " + table);
    if (Relation* const own = catalog.relation(table)) {
        for (Column& generated : own->columns) {
            all.push_back({Dependent::Kind::column, generated.name, table, &generated.uses});
        }
    }
    std::erase_if(all, [&column](const Dependent& each) {
        return !each.uses->contains("column " + column) && !each.uses->contains("column *");
    });
    return all;
}

void rename_uses(
    Catalog& catalog, const std::string& kind, const std::string& from, const std::string& to
) {
    const std::string old_use = kind + " " + from;
    const std::string new_use = kind + " " + to;
    for (const Dependent& each : dependents_of(catalog, old_use)) {
        if (each.uses != nullptr) {
            each.uses->erase(old_use);
            each.uses->insert(new_use);
        }
    }
}

}  // namespace tapline::lint
