#include "central/db/settling_rules/added_columns.hpp"

#include <vector>

#include <fmt/format.h>

#include "central/db/settling_rules/analysis.hpp"
#include "central/db/sql/text.hpp"
#include "common/strings.hpp"

namespace tapline::bar {

namespace {

// jsonb_populate_record converts each value to its column's type. Its base is a row of NULLs, not
// NULL, so that it doesn't check the domains of the other columns.
constexpr std::string_view copy_added_sql = R"sql(
UPDATE {table} AS p SET {assignments}
FROM unnest($1::text[], $2::jsonb[]) AS i(id, added),
    jsonb_populate_record(ROW((NULL::{table}).*)::{table}, {values}) AS r
WHERE p.{id} = i.id AND ({has_value})
)sql";

/// Reads one name as SQL does. Returns "" if it isn't one.
std::string added_column_name(std::string_view text) {
    if (text.size() > 2 && text.starts_with('"') && text.find('"', 1) == text.size() - 1) {
        return std::string(text.substr(1, text.size() - 2));
    }
    return text.find_first_of(" \t\"") == std::string_view::npos ? lower_case(text) : "";
}

}  // namespace

void read_added_column(Rules& rules, std::string_view text, std::string_view file) {
    const auto equals = text.find('=');
    std::string written(trimmed(text.substr(0, equals)));
    const std::string name = added_column_name(written);
    std::erase(written, '"');
    const std::string expression = equals == std::string_view::npos
                                       ? "added -> " + quote_sql(written, '\'')
                                       : std::string(trimmed(text.substr(equals + 1)));
    if (name.empty() || name.find_first_of(",.") != std::string::npos || expression.empty()) {
        throw_invalid_rules(
            file, "write `-- Added Column: NAME` or `NAME = SQL`, one line for each column"
        );
    }
    rules.added_columns[name] = expression;
}

void forget_added_column(Rules& rules, const std::string& obsolete) {
    std::erase_if(rules.added_columns, [&](const auto& added) {
        return pour_insert(rules).table.text() + "." + added.first == obsolete;
    });
}

std::string resolve_added_columns(Rules& rules, std::string_view file) {
    const sql::Write pours = rules.added_columns.empty() ? sql::Write{} : pour_insert(rules);
    // A `book` that can't be read is reported by its own checks.
    if (pours.columns.empty()) {
        return {};
    }
    if (pours.conflict_column.empty()) {
        throw_invalid_rules(file, "`Added Column` needs a `book` with ON CONFLICT (ID_COLUMN)");
    }
    const std::string table = sql::quote(pours.table);
    std::vector<std::string> assignments, values, conditions;
    for (const auto& [name, expression] : rules.added_columns) {
        const std::string need = pours.table.text() + "." + name;
        if (has_item(pours.columns, name)) {
            throw_invalid_rules(file, fmt::format("`book` and `Added Column` both write {}", need));
        }
        const std::string column = sql::quote(name);
        if (!has_item(rules.needs, need)) {
            rules.needs.push_back(need);
        }
        rules.rights.push_back({table, fmt::format("SELECT ({})", column)});
        rules.rights.push_back({table, fmt::format("UPDATE ({})", column)});
        assignments.push_back(fmt::format("{0} = coalesce(r.{0}, p.{0})", column));
        values.push_back(
            fmt::format("jsonb_build_object({}, ({}\n))", quote_sql(name, '\''), expression)
        );
        conditions.push_back(fmt::format("r.{} IS NOT NULL", column));
    }
    return fmt::format(
        fmt::runtime(copy_added_sql),
        fmt::arg("table", table),
        fmt::arg("assignments", joined(assignments)),
        fmt::arg("values", joined(values, " || ")),
        fmt::arg("id", sql::quote(pours.conflict_column)),
        fmt::arg("has_value", joined(conditions, " OR "))
    );
}

}  // namespace tapline::bar
