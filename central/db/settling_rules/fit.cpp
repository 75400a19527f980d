#include "central/db/settling_rules/fit.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/settling_rules/analysis.hpp"
#include "common/strings.hpp"

namespace tapline::bar {

namespace {

std::vector<std::string> lacking(const Rules& rules, const Schema& schema) {
    std::vector<std::string> columns = rules.needs;
    std::erase_if(columns, [&](const auto& column) { return schema.columns.contains(column); });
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
    const sql::Write target = pour_insert(rules);
    const std::string prefix = target.table.text() + ".";
    std::vector<std::string> columns;
    for (auto column = schema.columns.lower_bound(prefix);
         column != schema.columns.end() && column->first.starts_with(prefix);
         ++column) {
        const auto name = column->first.substr(prefix.size());
        if (column->second && !std::ranges::contains(target.columns, name)) {
            columns.push_back(column->first);
        }
    }
    return columns;
}

enum class Availability { available, denied, missing };

Availability availability(const SqlStatement& section, const Schema& schema) {
    auto result = Availability::available;
    for (const Right& use : section.uses) {
        const ParsedRight parsed = parse_right(use);
        for (const std::string& column : parsed.columns) {
            std::string name = use.table + "." + column;
            std::erase(name, '"');
            if (!schema.columns.contains(name)) {
                return Availability::missing;
            }
            if (schema.denied.contains(parsed.privilege + " " + name)) {
                result = Availability::denied;
            }
        }
    }
    return result;
}

/// An obsolete column keeps its privilege while it exists, since stored rules may still read it.
void remove_rights_on_dropped_columns(Rules& rules, const Schema& schema) {
    std::vector<Right> remaining;
    for (const Right& right : rules.rights) {
        ParsedRight parsed = parse_right(right);
        const auto dropped = std::erase_if(parsed.columns, [&](const std::string& column) {
            std::string name = right.table + "." + column;
            std::erase(name, '"');
            return std::ranges::contains(rules.no_longer_needs, name) &&
                   !schema.columns.contains(name);
        });
        if (dropped == 0) {
            remaining.push_back(right);
        } else if (!parsed.columns.empty()) {
            remaining.push_back(
                {right.table, fmt::format("{} ({})", parsed.privilege, joined(parsed.columns))}
            );
        }
    }
    rules.rights = std::move(remaining);
}

}  // namespace

Rules adapted(Rules rules, const Schema& schema) {
    remove_rights_on_dropped_columns(rules, schema);
    for (SqlStatement* section : optional_sections(rules)) {
        const Availability state = availability(*section, schema);
        const bool for_operators = is_operator_section(*section);
        // Settling's own sections stay on, so that choose_rules() asks for their privileges.
        if (state == Availability::available || (state == Availability::denied && !for_operators)) {
            auto& rights = for_operators ? rules.operator_rights : rules.rights;
            // The owner decides who may read the guests' names.
            if (section != &rules.guests) {
                rights.insert(rights.end(), section->uses.begin(), section->uses.end());
            }
            continue;
        }
        if (state == Availability::denied) {
            rules.denied_operator_sections.emplace_back(section->section);
        }
        *section = {};
    }
    if (!rules.fill.empty()) {
        rules.unfilled_columns = unfilled(rules, schema);
    }
    return rules;
}

std::expected<const Rules*, std::string> usable(
    const std::vector<const Rules*>& newest_first, const Schema& schema
) {
    const Rules* rules = readable(newest_first, schema);
    if (rules != nullptr && !rules->fill.empty() && rules->charges()) {
        return rules;
    }
    return fitting(newest_first, schema);
}

const Rules* readable(const std::vector<const Rules*>& newest_first, const Schema& schema) {
    const auto found =
        std::find_if(newest_first.begin(), newest_first.end(), [&schema](const Rules* rules) {
            return lacking(*rules, schema).empty() && !schema.unfit.contains(rules->name);
        });
    return found == newest_first.end() ? nullptr : *found;
}

const SqlStatement* fitting_proof(
    const std::vector<const Rules*>& newest_first, const Schema& schema
) {
    for (const Rules* rules : newest_first) {
        if (!rules->proof.empty() && lacking(*rules, schema).empty()) {
            return &rules->proof;
        }
    }
    return nullptr;
}

std::expected<const Rules*, std::string> fitting(
    const std::vector<const Rules*>& newest_first, const Schema& schema
) {
    if (const Rules* rules = readable(newest_first, schema)) {
        if (!rules->charges() && schema.has_charged && !rules->stops_charging) {
            return std::unexpected(fmt::format(
                "this bar has charged its pours, but the rules {} have no section `charge`. Add "
                "that section, or else the line `-- Stops Charging: WHY`",
                rules->name
            ));
        }
        if (!rules->charges() && rules->payer.empty() && schema.needs_payer) {
            return std::unexpected(fmt::format(
                "the rules {} name no payer, but this database's receipts need one. To only record "
                "pours, set up an empty database",
                rules->name
            ));
        }
        const auto open = unfilled(*rules, schema);
        if (open.empty()) {
            return rules;
        }
        return std::unexpected(fmt::format(
            "no settling rules fill {}, which {} NOT NULL without a default",
            joined(open),
            open.size() == 1 ? "is" : "are"
        ));
    }
    std::vector<std::string> nearest;
    for (const Rules* rules : newest_first) {
        auto missing = lacking(*rules, schema);
        if (!missing.empty() && (nearest.empty() || missing.size() < nearest.size())) {
            nearest = std::move(missing);
        }
    }
    return std::unexpected(fmt::format(
        "no settling rules fit the tables of this database: {} {} missing{}",
        joined(nearest),
        nearest.size() == 1 ? "is" : "are",
        elsewhere(nearest, schema)
    ));
}

std::string partial_fit_text(const std::vector<std::string>& unfilled_columns) {
    return "pours without a pending row wait in quarantine, because the rules don't fill " +
           joined(unfilled_columns) + " (NOT NULL without a default)";
}

}  // namespace tapline::bar
