#include "central/ops/change/impact/restore_risk.hpp"

#include <algorithm>

#include "central/schema/catalog/compare.hpp"

namespace tapline::change {

namespace {

/// Returns "" unless the object is a relation or a part of one.
std::string relation_of(const catalog::Objects& objects, catalog::ObjectId name) {
    while (objects.contains(name) && !objects.at(name).of.empty()) {
        name = objects.at(name).of;
    }
    constexpr std::string_view relations[] = {"table", "view", "materialized view", "sequence"};
    return std::ranges::contains(relations, name.kind()) ? name.rest() : "";
}

/// PostgreSQL prints every operator, function call and predicate with parentheses.
bool is_plain_sql(const std::string& attribute, const std::string& sql) {
    const auto parentheses = std::ranges::count(sql, '(');
    if (attribute == "default") {
        return parentheses == 0 ||
               (parentheses == 1 && (sql.ends_with("()") || sql.starts_with("nextval(")));
    }
    const bool is_index = sql.starts_with("CREATE INDEX") || sql.starts_with("CREATE UNIQUE INDEX");
    return attribute == "definition" &&
           ((is_index && parentheses == 1) || sql.starts_with("PRIMARY KEY") ||
            sql.starts_with("UNIQUE") || sql.starts_with("FOREIGN KEY"));
}

bool has_definition(const catalog::Attributes& attributes) {
    return std::ranges::any_of(attributes, [](const auto& entry) {
        return catalog::is_sql_attribute(entry.first) && !is_plain_sql(entry.first, entry.second);
    });
}

}  // namespace

RestoreRisk assess_restore_risk(const catalog::Catalog& before, const catalog::Catalog& after) {
    RestoreRisk risk;
    for (const catalog::Finding& finding : catalog::compare(before, after)) {
        if (catalog::is_comment_only(finding)) {
            continue;
        }
        const bool is_removed = finding.change == catalog::Change::removed;
        const std::string relation =
            relation_of((is_removed ? before : after).objects, finding.object);
        if (relation.empty()) {
            risk.has_definitions = true;
            risk.alters_code |= finding.change != catalog::Change::added;
            continue;
        }
        risk.relations.insert(relation);
        risk.has_definitions |= has_definition(finding.found) ||
                                std::ranges::any_of(finding.parts, [](const auto& part) {
                                    return has_definition(part.second);
                                });
    }
    return risk;
}

}  // namespace tapline::change
