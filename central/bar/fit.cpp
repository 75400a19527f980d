#include "central/bar/fit.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "common/strings.hpp"

namespace tapline::bar {

namespace {

std::vector<std::string> lacking(const Rules& rules, const Schema& schema) {
    std::vector<std::string> columns;
    for (const auto& column : rules.needs) {
        if (!schema.columns.contains(column)) {
            columns.push_back(column);
        }
    }
    return columns;
}

/// The same column in a schema that search_path hasn't got, for people; empty: there is none.
std::string elsewhere(const std::vector<std::string>& missing, const Schema& schema) {
    for (const std::string& column : missing) {
        for (const auto& [name, needed] : schema.columns) {
            if (name.ends_with("." + column)) {
                return fmt::format("; {} exists, so name its schema in `Needs`", name);
            }
        }
    }
    return {};
}

/// Columns that refuse a row without a value, and get none.
std::vector<std::string> unfilled(const Rules& rules, const Schema& schema) {
    const Target target = target_of(rules);
    const std::string prefix = target.table + ".";
    std::vector<std::string> columns;
    for (auto column = schema.columns.lower_bound(prefix);
         column != schema.columns.end() && column->first.starts_with(prefix);
         ++column) {
        const auto name = column->first.substr(prefix.size());
        if (column->second && !has_item(target.columns, name)) {
            columns.push_back(column->first);
        }
    }
    return columns;
}

}  // namespace

const Rules* readable(const std::vector<const Rules*>& newest_first, const Schema& schema) {
    const auto found =
        std::find_if(newest_first.begin(), newest_first.end(), [&schema](const Rules* rules) {
            return lacking(*rules, schema).empty() && !schema.unfit.contains(rules->name);
        });
    return found == newest_first.end() ? nullptr : *found;
}

const Text* fitting_proof(const std::vector<const Rules*>& newest_first, const Schema& schema) {
    for (const Rules* rules : newest_first) {
        if (!rules->proof.empty() && lacking(*rules, schema).empty()) {
            return &rules->proof;
        }
    }
    return nullptr;
}

std::variant<const Rules*, std::string> fitting(
    const std::vector<const Rules*>& newest_first, const Schema& schema
) {
    std::vector<std::string> nearest;
    for (const Rules* each : newest_first) {
        const Rules& rules = *each;
        auto missing = lacking(rules, schema);
        if (missing.empty() && !schema.unfit.contains(rules.name)) {
            const auto open = unfilled(rules, schema);
            if (open.empty()) {
                return each;
            }
            return fmt::format(
                "no settling rules fill {}, which {} NOT NULL without a default",
                joined(open),
                open.size() == 1 ? "is" : "are"
            );
        }
        if (!missing.empty() && (nearest.empty() || missing.size() < nearest.size())) {
            nearest = std::move(missing);
        }
    }
    return fmt::format(
        "no settling rules fit the tables of this database: {} {} missing{}",
        joined(nearest),
        nearest.size() == 1 ? "is" : "are",
        elsewhere(nearest, schema)
    );
}

}  // namespace tapline::bar
