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

struct TableShape {
    std::map<std::string, std::string>
        columns;                  ///< lower-case name -> "INTEGER NOT NULL DEFAULT 0"
    std::set<std::string> rules;  ///< "primary key (a)", "unique (b)", "check (…)", "strict", …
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
