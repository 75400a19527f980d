#include "agent/journal/schema/sql/shape.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "agent/journal/schema/sql/compare_texts.hpp"
#include "agent/journal/schema/sql/create_parts.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_table =
    "SELECT l.type, l.wr, l.strict, s.sql FROM pragma_table_list AS l "
    "LEFT JOIN sqlite_schema AS s ON s.name = l.name AND s.type = l.type "
    "WHERE l.schema = 'main' AND l.name = ?1 COLLATE NOCASE";
constexpr std::string_view sql_columns =
    "SELECT lower(name), upper(type), \"notnull\", dflt_value, pk, hidden FROM "
    "pragma_table_xinfo(?1)";
constexpr std::string_view sql_keys =
    "SELECT l.origin, (SELECT group_concat(lower(COALESCE(i.name, '?')), ', ') FROM "
    "pragma_index_info(l.name) AS i) "
    "FROM pragma_index_list(?1) AS l WHERE l.origin IN ('pk', 'u')";

}  // namespace

std::string ColumnInfo::describe() const {
    std::string text = type;
    text += not_null ? " NOT NULL" : "";
    text += default_sql ? " DEFAULT " + *default_sql : "";
    text += key_position != 0 ? fmt::format(" PRIMARY KEY {}", key_position) : "";
    return text;
}

std::vector<ColumnInfo> read_column_info(Database& database, std::string_view table) {
    std::vector<ColumnInfo> columns;
    auto row = database.prepare(sql_columns);
    row.bind(1, table);
    while (row.step()) {
        columns.push_back({
            .name = row.text(0),
            .type = row.text(1),
            .not_null = row.integer(2) != 0,
            .default_sql = row.is_null(3) ? std::nullopt : std::optional(row.text(3)),
            .key_position = row.integer(4),
            .kind = static_cast<ColumnInfo::Kind>(row.integer(5)),
        });
    }
    return columns;
}

std::optional<TableShape> read_table(
    Database& database, std::string_view table, const std::set<std::string>& without
) {
    TableShape shape;
    auto about = database.prepare(sql_table);
    about.bind(1, table);
    if (!about.step() || about.text(0) == "view") {
        return std::nullopt;
    }
    const auto create = about.text(3);
    shape.rules = rules_of_create(without.empty() ? create : without_columns(create, without));
    if (about.text(0) != "table") {
        shape.rules.insert(about.text(0) + " table");
    }
    if (about.integer(1) != 0) {
        shape.rules.insert("without rowid");
    }
    if (about.integer(2) != 0) {
        shape.rules.insert("strict");
    }
    for (const ColumnInfo& column : read_column_info(database, table)) {
        if (without.contains(column.name)) {
            continue;
        }
        const bool generated = column.kind != ColumnInfo::Kind::ordinary;
        shape.columns.emplace(column.name, column.describe() + (generated ? " GENERATED" : ""));
        if (column.key_position == 0 && (!column.not_null || column.default_sql)) {
            shape.optional_columns.insert(column.name);
        }
    }
    auto keys = database.prepare(sql_keys);
    keys.bind(1, table);
    while (keys.step()) {
        const auto* const kind = keys.text(0) == "pk" ? "primary key" : "unique";
        shape.rules.insert(fmt::format("{} ({})", kind, keys.text(1)));
    }
    return shape;
}

std::vector<Difference> compare_tables(
    std::string_view table, const TableShape& expected, const TableShape& found
) {
    auto differences =
        compare_texts(expected.columns, found.columns, fmt::format("table {} column ", table));
    const auto rule = [&](const std::string& text) {
        return fmt::format("table {} constraint {}", table, text);
    };
    for (const auto& text : expected.rules) {
        if (!found.rules.contains(text)) {
            differences.push_back({rule(text), "removed", text, std::nullopt});
        }
    }
    for (const auto& text : found.rules) {
        if (!expected.rules.contains(text)) {
            differences.push_back({rule(text), "added", std::nullopt, text});
        }
    }
    return differences;
}

}  // namespace tapline::journal
