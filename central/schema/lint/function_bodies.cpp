// Functions and triggers that still use a renamed or dropped column. PostgreSQL doesn't look inside
// a body that is a string, so they fail only when they next run.
#include <algorithm>

#include <fmt/format.h>

#include "central/db/sql/text.hpp"
#include "central/schema/lint/statement.hpp"
#include "common/strings.hpp"

namespace tapline::lint {

namespace {

bool body_mentions(const Catalog& catalog, const std::string& function, const sql::Name& name) {
    return catalog.functions.contains(function) &&
           std::ranges::any_of(catalog.functions.at(function).bodies, [&name](const auto& body) {
               return sql::mentions(body.second, name);
           });
}

/// Returns the trigger's function if that reads the column from its row or its arguments.
std::string function_using(const Catalog& catalog, const Part& trigger, const std::string& column) {
    // Our own triggers survive the rename of a column that their arguments name.
    if (std::ranges::any_of(trigger.uses, [](const std::string& use) {
            return use.starts_with("function tapline");
        })) {
        return {};
    }
    for (std::string_view use : trigger.uses) {
        const std::string function(take_prefix(use, "function ") ? use : "");
        if (!function.empty() && (std::ranges::contains(trigger.arguments, column) ||
                                  body_mentions(catalog, function, {"new", column}) ||
                                  body_mentions(catalog, function, {"old", column}))) {
            return std::string(use);
        }
    }
    return {};
}

}  // namespace

void judge_function_bodies(Statement& s, const std::string& table, const std::string& column) {
    const Catalog& catalog = s.catalog;
    if (!catalog.relations.contains(table) || catalog.column(table, column) != nullptr) {
        return;
    }
    const std::string bare = table.substr(table.rfind('.') + 1);
    std::set<std::string> functions = catalog.functions.maybe_linked("word " + lower_case(bare));
    std::vector<std::string> users;
    for (const auto& [name, part] : catalog.relations.at(table).parts) {
        if (const std::string function = function_using(catalog, part, column); !function.empty()) {
            users.push_back(fmt::format("function {} ({})", function, name));
            functions.erase(function);
        }
    }
    const bool is_certain = !users.empty();
    for (const std::string& function : functions) {
        if (!function.starts_with("tapline") && body_mentions(catalog, function, {"", bare}) &&
            body_mentions(catalog, function, {"", column})) {
            users.push_back("function " + function);
        }
    }
    if (!users.empty()) {
        s.find(
            Hazard::breaks_function,
            joined(users),
            fmt::format("{}.{} is gone, but is still named in {}", table, column, joined(users)),
            {},
            is_certain ? Severity::block : Severity::warn
        );
    }
}

}  // namespace tapline::lint
