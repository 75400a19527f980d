#include "agent/journal/schema/sql/schema_diff.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/file/stable_copy.hpp"
#include "agent/journal/schema/sql/create_parts.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "agent/journal/schema/sql/shape.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

namespace fs = std::filesystem;

constexpr std::string_view sql_tables =
    "SELECT l.name, l.type, l.wr, l.strict, s.sql FROM pragma_table_list AS l "
    "JOIN sqlite_schema AS s ON s.name = l.name AND s.type = 'table' "
    "WHERE l.schema = 'main' AND l.type <> 'shadow' AND l.name NOT LIKE 'sqlite\\_%' ESCAPE '\\' "
    "AND l.name NOT GLOB '_tapline_*'";
constexpr std::string_view sql_others =
    "SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE type <> 'table' AND sql IS NOT NULL "
    "AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\'";
constexpr std::string_view sql_diff_keys =
    "SELECT origin, name FROM pragma_index_list(?1) WHERE origin IN ('pk', 'u')";
constexpr std::string_view sql_key_columns =
    "SELECT lower(COALESCE(name, '?')), \"desc\", lower(NULLIF(coll, 'BINARY')) "
    "FROM pragma_index_xinfo(?1) WHERE key = 1";
constexpr std::string_view sql_foreign_keys =
    "SELECT group_concat(lower(\"from\"), ','), lower(\"table\"), group_concat(lower(\"to\"), "
    "','), lower(on_update), lower(on_delete), lower(\"match\") FROM (SELECT * FROM "
    "pragma_foreign_key_list(?1) ORDER BY id, seq) GROUP BY id";

struct Table {
    std::string object;  ///< "table t"
    std::string name;
    CreateParts parts;
    bool without_rowid = false;  ///< makes the columns of its key NOT NULL
};

/// Returns a text such as "a desc, b collate nocase". A column's own collation is left out.
std::string describe_key(Database& database, const std::string& index, const Table& table) {
    std::vector<std::string> items;
    auto row = database.prepare(sql_key_columns);
    row.bind(1, index);
    while (row.step()) {
        const auto own = table.parts.collations.find(row.text(0));
        const bool inherited = own != table.parts.collations.end() && own->second == row.text(2);
        items.push_back(row.text(0) + (row.integer(1) == 1 ? " desc" : ""));
        if (!row.is_null(2) && !inherited) {
            items.back() += " collate " + row.text(2);
        }
    }
    return joined(items);
}

void read_columns(Database& database, const Table& table, Schema& schema) {
    for (ColumnInfo& column : read_column_info(database, table.name)) {
        if (column.kind == ColumnInfo::Kind::hidden) {
            continue;
        }
        column.not_null = column.not_null && !(table.without_rowid && column.key_position != 0);
        std::string text = column.describe();
        const auto more = table.parts.columns.find(column.name);
        if (more != table.parts.columns.end()) {
            text += " " + more->second;
        }
        text += column.kind == ColumnInfo::Kind::generated_virtual ? " VIRTUAL" : "";
        text += column.kind == ColumnInfo::Kind::generated_stored ? " STORED" : "";
        schema[fmt::format("{} column {}", table.object, column.name)] = {text, table.object};
    }
}

void read_constraints(Database& database, const Table& table, Schema& schema) {
    const auto add = [&](const std::string& name, const std::string& text) {
        schema[fmt::format("{} constraint {}", table.object, name)] = {text, table.object};
    };
    for (const auto& [name, text] : table.parts.constraints) {
        add(name, text);
    }
    auto key = database.prepare(sql_diff_keys);
    key.bind(1, table.name);
    while (key.step()) {
        const std::string text = fmt::format(
            "{} ({})",
            key.text(0) == "pk" ? "primary key" : "unique",
            describe_key(database, key.text(1), table)
        );
        add(text, text);
    }
    auto foreign = database.prepare(sql_foreign_keys);
    foreign.bind(1, table.name);
    while (foreign.step()) {
        const std::string name = fmt::format(
            "foreign key ({}) references {} ({})", foreign.text(0), foreign.text(1), foreign.text(2)
        );
        add(name,
            fmt::format(
                "on update {} on delete {} match {}{}",
                foreign.text(3),
                foreign.text(4),
                foreign.text(5),
                table.parts.deferred.contains(foreign.text(0)) ? " initially deferred" : ""
            ));
    }
}

void read_tables(Database& database, Schema& schema) {
    auto row = database.prepare(sql_tables);
    while (row.step()) {
        const std::string sql = row.text(4);
        const Table table{
            "table " + lower_case(row.text(0)),
            row.text(0),
            parts_of_create(sql),
            row.integer(2) != 0};
        std::string text = row.text(1) == "table" ? "table" : normal_sql(sql);
        text += row.integer(2) != 0 ? ", without rowid" : "";
        text += row.integer(3) != 0 ? ", strict" : "";
        text += table.parts.autoincrement ? ", autoincrement" : "";
        schema[table.object] = {text, ""};
        read_columns(database, table, schema);
        read_constraints(database, table, schema);
    }
}

fs::path existing(const fs::path& file) {
    fs::path real = real_journal_path(file);
    require_file(real);
    return real;
}

Schema schema_of(const fs::path& file) {
    const StableCopy copy(file);
    Database database(copy.main());
    return read_schema(database);
}

}  // namespace

Schema read_schema(Database& database) {
    Schema schema;
    read_tables(database, schema);
    auto row = database.prepare(sql_others);
    while (row.step()) {
        const std::string type = row.text(0);
        const std::string name = lower_case(row.text(1));
        const std::string table = lower_case(row.text(2));
        const bool on_table = type == "trigger";
        schema
            [on_table ? fmt::format("trigger {} on {}", name, table)
                      : fmt::format("{} {}", type, name)] = {
                normal_sql(row.text(3)), type == "view" ? "" : "table " + table};
    }
    return schema;
}

std::vector<Difference> compare_schemas(const Schema& expected, const Schema& found) {
    std::vector<Difference> differences;
    for (const auto& [name, object] : expected) {
        const auto other = found.find(name);
        if (other == found.end()) {
            const bool gone_with_table = expected.contains(object.of) && !found.contains(object.of);
            if (!gone_with_table) {
                differences.push_back({name, "removed", object.text, std::nullopt});
            }
        } else if (other->second != object) {
            differences.push_back({name, "changed", object.text, other->second.text});
        }
    }
    for (const auto& [name, object] : found) {
        const bool came_with_table = found.contains(object.of) && !expected.contains(object.of);
        if (!expected.contains(name) && !came_with_table) {
            differences.push_back({name, "added", std::nullopt, object.text});
        }
    }
    return differences;
}

std::vector<Difference> diff_files(const fs::path& expected, const fs::path& live) {
    const fs::path wanted = existing(expected);
    const fs::path real = existing(live);
    // Before root becomes the owner of the other one, who may not be allowed to read this one.
    const Schema schema = schema_of(wanted);
    become_owner(real);
    return compare_schemas(schema, schema_of(real));
}

}  // namespace tapline::journal
