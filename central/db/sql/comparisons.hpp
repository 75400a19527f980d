// Finds the columns that a query compares with one of its parameters. Pure.
#pragma once

#include <string>
#include <vector>

namespace tapline::sql {

/// Names are spelled as in the catalog. An empty one is unknown, and stands for any name.
struct ColumnPattern {
    std::string table;
    std::string column;

    [[nodiscard]] bool matches(const std::string& table_name, const std::string& column_name)
        const {
        return (table.empty() || table == table_name) && (column.empty() || column == column_name);
    }

    bool operator==(const ColumnPattern&) const = default;
};

/// Returns the columns that are tested for equality with $`parameter` or its elements. The value is
/// followed through unnest and aliases by name, whatever their scope, so the result errs towards
/// too many columns. SQL that doesn't parse may compare any column.
[[nodiscard]] std::vector<ColumnPattern> columns_compared_with(
    const std::string& sql, int parameter
);

}  // namespace tapline::sql
