// The usual questions about a database's schema. Like SQLite itself, they ignore the case of names.
// Each throws what Database throws.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/file/database.hpp"

namespace tapline::journal {

[[nodiscard]] bool has_table(Database& database, std::string_view name);

/// A table, view, index or trigger.
[[nodiscard]] bool has_object(Database& database, std::string_view name);

/// Returns the CREATE TABLE statement, or "" if there is no such table.
[[nodiscard]] std::string table_sql(Database& database, std::string_view table);

/// These two leave out generated columns, because nothing can be written to those.
[[nodiscard]] std::vector<std::string> column_names(Database& database, std::string_view table);
[[nodiscard]] bool has_column(Database& database, std::string_view table, std::string_view name);

}  // namespace tapline::journal
