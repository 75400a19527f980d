// Parses CREATE TABLE text for column properties that no SQLite pragma reports. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace tapline::journal {

struct CreateParts {
    /// By lower-case column name: "collate nocase", "as (a + 1)"; both joined by a space.
    std::map<std::string, std::string> columns;
    /// By lower-case column name, unless the collation is BINARY.
    std::map<std::string, std::string> collations;
    /// CHECKs by their name, or by their own text where they have none: "check (a > 0)". ON
    /// CONFLICT clauses stand here too, as "on conflict replace in a".
    std::map<std::string, std::string> constraints;
    /// Columns of foreign keys that are checked at COMMIT: "a", "a,b".
    std::set<std::string> deferred;
    bool autoincrement = false;
};

/// Empty for anything that isn't CREATE TABLE … (…).
[[nodiscard]] CreateParts parts_of_create(std::string_view create_sql);

struct ColumnText {
    std::string name;        ///< in lower case, without its quotes
    std::string definition;  ///< as it is written there, and as ALTER TABLE … ADD COLUMN takes it
};

/// The table's columns in their order.
[[nodiscard]] std::vector<ColumnText> columns_of_create(std::string_view create_sql);

/// The statement without these columns (lower case) and the rules that stand in their definitions.
[[nodiscard]] std::string without_columns(
    std::string_view create_sql, const std::set<std::string>& names
);

// Rules of a table that only its CREATE text tells: SQLite has no pragma for them.

/// "check (status in ('a','b'))", "collate nocase", "references t", "on conflict replace":
/// lower case, without needless spaces, IN lists in order, so that spelling makes no difference.
[[nodiscard]] std::set<std::string> rules_of_create(std::string_view create_sql);

/// The whole statement in that spelling; equal for statements that mean the same.
[[nodiscard]] std::string normal_sql(std::string_view sql);

}  // namespace tapline::journal
