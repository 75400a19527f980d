#include "agent/journal/file/schema_queries.hpp"

#include "agent/journal/file/first_column.hpp"

namespace tapline::journal {

bool has_table(Database& database, std::string_view name) {
    return !table_sql(database, name).empty();
}

bool has_object(Database& database, std::string_view name) {
    constexpr std::string_view sql = "SELECT 1 FROM sqlite_schema WHERE name = ?1 COLLATE NOCASE";
    return first_integer(database.prepare(sql).bind(1, name)) != 0;
}

std::string table_sql(Database& database, std::string_view table) {
    constexpr std::string_view sql =
        "SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = ?1 COLLATE NOCASE";
    return first_text(database.prepare(sql).bind(1, table));
}

std::vector<std::string> column_names(Database& database, std::string_view table) {
    return all_texts(database.prepare("SELECT name FROM pragma_table_info(?1)").bind(1, table));
}

bool has_column(Database& database, std::string_view table, std::string_view name) {
    constexpr std::string_view sql =
        "SELECT 1 FROM pragma_table_info(?1) WHERE name = ?2 COLLATE NOCASE";
    return first_integer(database.prepare(sql).bind(1, table).bind(2, name)) != 0;
}

}  // namespace tapline::journal
