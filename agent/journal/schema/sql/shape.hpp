// The shape of one table: its definition, ignoring the order of its columns and the spelling of its
// CREATE statement. Releases of the tap's program appended columns by ALTER, so order is
// irrelevant.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/journal/file/difference.hpp"

namespace tapline::journal {

/// A row of PRAGMA table_xinfo.
struct ColumnInfo {
    enum class Kind { ordinary, hidden, generated_virtual, generated_stored };

    std::string name;  ///< in lower case
    std::string type;  ///< in upper case
    bool not_null = false;
    std::optional<std::string> default_sql;
    std::int64_t key_position = 0;  ///< in the primary key, from 1; 0 if it isn't part of it
    Kind kind = Kind::ordinary;

    /// Returns a text such as "INTEGER NOT NULL DEFAULT 0".
    [[nodiscard]] std::string describe() const;
};

[[nodiscard]] std::vector<ColumnInfo> read_column_info(Database& database, std::string_view table);

struct TableShape {
    std::map<std::string, std::string>
        columns;                  ///< lower-case name -> "INTEGER NOT NULL DEFAULT 0"
    std::set<std::string> rules;  ///< "primary key (a)", "unique (b)", "check (…)", "strict", …
    /// The columns outside the primary key that an INSERT may omit.
    std::set<std::string> optional_columns;
    bool operator==(const TableShape&) const = default;
};

/// nullopt when there is no such table (a view of that name isn't one). Indexes that somebody made
/// by CREATE INDEX are not part of a table's shape, and neither is AUTOINCREMENT. without: columns,
/// in lower case, that are left out, with the rules in their definitions.
[[nodiscard]] std::optional<TableShape> read_table(
    Database& database, std::string_view table, const std::set<std::string>& without = {}
);

[[nodiscard]] std::vector<Difference> compare_tables(
    std::string_view table, const TableShape& expected, const TableShape& found
);

}  // namespace tapline::journal
