// Finds out what SQL reads, writes, calls and binds, with PostgreSQL's own parser. Pure.
// effects.hpp adds what happens inside the functions and views that the SQL uses.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "central/db/sql/name.hpp"

namespace tapline::sql {

/// One way in which a statement changes the rows of a table. An upsert or a MERGE has several.
struct Write {
    /// `alter_type` is ALTER COLUMN … TYPE. With USING it computes new values and is an `update`.
    enum class Kind { insert, update, remove, alter_type };

    Kind kind = Kind::insert;
    Name table;
    std::vector<std::string> columns{};
    bool positional = false;  ///< an insert of values without a column list
    bool has_returning = false;
    bool has_on_conflict = false;
    std::string conflict_column{};  ///< set if ON CONFLICT names one column and has no WHERE

    bool operator==(const Write&) const = default;
};

/// What happens when the SQL runs. Definitions, such as a view or a default, run nothing yet.
struct StatementInfo {
    std::string kind;      ///< the parser's type of the first statement: "SelectStmt"; empty: none
    std::set<Name> reads;  ///< without WITH queries, and without tables that are only written
    std::vector<Write> writes;  ///< those of a WITH clause first; includes those of a DO block
    std::set<Name> calls;
    int parameter_count = 0;  ///< the highest $n, which is how many values must be bound
    /// The lists are incomplete: the SQL doesn't parse, builds SQL at run time, or runs code in a
    /// language other than SQL and PL/pgSQL.
    bool may_write_anything = false;

    /// Returns the tables that are read or written.
    [[nodiscard]] std::set<Name> tables() const;
    /// Adds the effects of code that this statement runs.
    void add(const StatementInfo& inner);

    bool operator==(const StatementInfo&) const = default;
};

/// Accepts any text, also several statements.
[[nodiscard]] StatementInfo analyze(const std::string& sql);

class Node;

/// Analyses a part of a statement, such as the query of a view.
[[nodiscard]] StatementInfo analyze(Node node);
/// Takes a RangeVar.
[[nodiscard]] Name table_name(Node range);
/// Takes any node with the member `funcname`.
[[nodiscard]] Name function_name(Node node);

struct FunctionInfo {
    Name name;
    StatementInfo body;
};

/// Analyses what a call does, given one CREATE FUNCTION or CREATE PROCEDURE statement. Any other
/// text gives a function without a name that may write anything.
[[nodiscard]] FunctionInfo analyze_function(const std::string& definition);

}  // namespace tapline::sql
