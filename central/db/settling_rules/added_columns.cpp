#include "central/db/settling_rules/added_columns.hpp"

#include <algorithm>
#include <vector>

#include <fmt/format.h>

#include "central/db/pg/quote.hpp"
#include "central/db/settling_rules/analysis.hpp"
#include "central/db/sql/text.hpp"
#include "common/revision/tokens.hpp"
#include "common/strings.hpp"

namespace tapline::bar {

namespace {

// jsonb_populate_record converts each value to its column's type. Its base is a row of NULLs, not
// NULL, so that it doesn't check the domains of the other columns.
constexpr std::string_view copy_added_sql = R"sql(
UPDATE {table} AS p SET {assignments}
FROM unnest($1::text[], $2::jsonb[], $3::jsonb[]) AS i(id, added, converted),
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
                                       ? "added -> " + pg::quote_literal(written)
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
    std::vector<std::string> names;
    for (const auto& [name, expression] : rules.added_columns) {
        const std::string need = pours.table.text() + "." + name;
        if (std::ranges::contains(pours.columns, name)) {
            throw_invalid_rules(file, fmt::format("`book` and `Added Column` both write {}", need));
        }
        if (!std::ranges::contains(rules.needs, need)) {
            rules.needs.push_back(need);
        }
        rules.rights.push_back({table, fmt::format("SELECT ({})", sql::quote(name))});
        rules.rights.push_back({table, fmt::format("UPDATE ({})", sql::quote(name))});
        names.push_back(name);
    }
    return copy_columns_sql(rules, names, false);
}

StoredRules column_rule(const std::string& column, const std::string& line) {
    return {
        "column_" + column,
        fmt::format("\n-- Rules: column_{}\n-- Added Column: {}\n", column, line)};
}

std::string copy_columns_sql(
    const Rules& rules, const std::vector<std::string>& names, bool only_empty
) {
    std::vector<std::string> assignments, values, conditions;
    for (const std::string& name : names) {
        const std::string column = sql::quote(name);
        const std::string key = pg::quote_literal(name);
        const std::string& expression = rules.added_columns.at(name);
        assignments.push_back(fmt::format("{0} = coalesce(r.{0}, p.{0})", column));
        values.push_back(fmt::format(
            "jsonb_build_object({}, ({}\n))",
            key,
            copied_value(expression) ? "i.converted -> " + key : expression
        ));
        conditions.push_back(fmt::format("r.{} IS NOT NULL", column));
        conditions.back() += only_empty ? fmt::format(" AND p.{} IS NULL", column) : "";
    }
    const sql::Write pours = pour_insert(rules);
    return fmt::format(
        fmt::runtime(copy_added_sql),
        fmt::arg("table", sql::quote(pours.table)),
        fmt::arg("assignments", joined(assignments)),
        fmt::arg("values", joined(values, " || ")),
        fmt::arg("id", sql::quote(pours.conflict_column)),
        fmt::arg("has_value", joined(conditions, " OR "))
    );
}

std::optional<std::string> copied_value(std::string_view expression) {
    if (take_prefix(expression, "added -> '") && !expression.empty() &&
        expression.find('\'') == expression.size() - 1) {
        return std::string(expression.substr(0, expression.size() - 1));
    }
    return std::nullopt;
}

std::set<std::string, std::less<>> values_named_in(std::string_view sql) {
    std::set<std::string, std::less<>> names;
    for (const revision::Token& token : revision::tokenize(sql, revision::Dialect::postgres)) {
        if (token.kind == revision::TokenKind::string) {
            names.emplace(trimmed(token.text, "'"));
        }
    }
    return names;
}

std::set<std::string, std::less<>> values_read_by(const Rules& rules) {
    std::set<std::string, std::less<>> names;
    for (const SqlStatement* text : {&rules.book, &rules.fill}) {
        if (!text->empty() && analysis_of(*text).parameter_count >= added_values_parameter) {
            names.merge(values_named_in(text->sql));
        }
    }
    for (const auto& [name, expression] : rules.added_columns) {
        names.merge(values_named_in(expression));
    }
    return names;
}

}  // namespace tapline::bar
