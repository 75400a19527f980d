// All SQL on the program's table. One object serves for one snapshot (snapshot.hpp).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/own_table/source.hpp"
#include "agent/own_table/verdict.hpp"

namespace tapline::own_table {

/// A row's rowid, or the primary key in a table without one. Empty stands before the first row.
using Position = std::vector<Value>;

struct Row {
    Position position;
    std::optional<std::string> key;  ///< nullopt if one of its columns is NULL
    bool is_complete = false;
    Fingerprint print{};
    PourValues values{};  ///< empty before evaluate()
};

struct NumberedKeys {
    std::int64_t top = 0;  ///< the last number given, which AUTOINCREMENT knows even without a row
    std::int64_t sequence = 0;
    bool may_skip = false;  ///< an upsert on another unique column uses up a number
};

/// Returns the columns of the primary key, with commas between them.
[[nodiscard]] std::string primary_key_of(journal::Database& database, const std::string& table);

class TableQuery {
  public:
    /// Throws Error{usage, "no_such_table" | "unstable_key" | "bad_expression"}.
    TableQuery(journal::Database& database, const Definition& definition);
    TableQuery(const TableQuery&) = delete;
    TableQuery& operator=(const TableQuery&) = delete;
    ~TableQuery() = default;

    /// Without `last`, it reads to the table's end.
    [[nodiscard]] std::vector<Row> rows_after(
        const Position& position, std::int64_t limit, const Position& last = {}
    );
    /// Offset 0 is the last row.
    [[nodiscard]] std::optional<Row> row_from_end(std::int64_t offset);
    [[nodiscard]] std::optional<Row> row_at(const Position& position);
    [[nodiscard]] std::optional<Row> row_with_key(const std::string& key);

    /// Fills in the values, and the rest of the fingerprint. A value that can't be computed is the
    /// text at which it failed, so that central lets the pour wait.
    void evaluate(Row& row);

    /// Throws as the constructor does if the condition can't be used.
    [[nodiscard]] bool meets(const Position& position, const std::string& condition);

    /// Returns nullopt unless the key is one column of integers.
    [[nodiscard]] std::optional<NumberedKeys> numbered_keys();
    [[nodiscard]] std::int64_t count_keys_above(std::int64_t number);
    [[nodiscard]] std::int64_t count_keyless_rows();

    /// Whether the table can hold only one row for each tap.
    [[nodiscard]] bool is_keyed_by_tap() const { return is_keyed_by_tap_; }

  private:
    /// Returns the columns that it reads.
    std::vector<std::string> check(const std::string& expression);
    void find_columns();
    [[nodiscard]] journal::Statement select(const std::string& rest);
    [[nodiscard]] journal::Statement at(const Position& position, const std::string& result);
    [[nodiscard]] std::optional<Row> next_row(journal::Statement& statement);
    [[nodiscard]] Value value_at(const Position& position, const std::string& checked);

    journal::Database& database_;
    Definition definition_;
    std::string table_;
    std::vector<std::string> key_;
    std::vector<std::string> position_;
    std::string is_at_position_;
    /// The condition, and then the connected columns. Those of the time come first.
    std::string stored_;
    int time_columns_ = 0;
    int stored_columns_ = 0;
    bool is_keyed_by_tap_ = false;
    std::map<std::string, std::string> checked_values_;
    std::vector<std::string> checked_conditions_;
};

}  // namespace tapline::own_table
