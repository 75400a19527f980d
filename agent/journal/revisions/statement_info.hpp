// Reads from a statement's tokens what SQLite's authorizer doesn't report. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/revision/tokens.hpp"

namespace tapline::journal {

struct StatementInfo {
    enum class Alter { none, add_column, drop_column, rename_column, rename_table };

    std::string keyword;    ///< the first one, in upper case
    bool replaces = false;  ///< it says OR REPLACE
    Alter alter = Alter::none;
    std::string table;  ///< of an ALTER TABLE; all names are unquoted and in lower case
    std::string column;
    std::string new_name;
    std::string definition;  ///< of an added column, with its name
    std::string object;      ///< of a CREATE or DROP, such as "table events"

    [[nodiscard]] bool alters_pours(Alter how) const { return alter == how && table == "pours"; }
};

/// Never fails. SQLite refuses a malformed statement later.
[[nodiscard]] StatementInfo analyze_statement(std::string_view sql);

[[nodiscard]] std::vector<revision::Token> significant_tokens(std::string_view sql);
[[nodiscard]] std::string unquoted_name(const revision::Token& token);

struct TriggerInfo {
    bool raises_ignore = false;
    bool fires_on_status = false;  ///< an UPDATE of the column `status` fires it
};

[[nodiscard]] TriggerInfo analyze_trigger(std::string_view create_sql);

/// A column's definition after its name, in one spelling.
[[nodiscard]] std::string normal_column_type(std::string_view definition);

/// The part of a CREATE TABLE or CREATE INDEX from its opening bracket on. Columns lose a
/// leading `pours.`, so that it fits a table of any name.
[[nodiscard]] std::string body_of_create(std::string_view sql);

/// Replaces each `:keys` of a batch step. Both `IN (:keys)` and `IN :keys` are accepted.
[[nodiscard]] std::string replace_keys(std::string_view sql, std::string_view list);

}  // namespace tapline::journal
