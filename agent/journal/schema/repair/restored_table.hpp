// The table that replaces an altered `pours`: the revision's columns, followed by the tap's own.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/journal/schema/repair/altered_table.hpp"
#include "agent/journal/schema/sql/shape.hpp"

namespace tapline::journal {

/// The constructor only reads. The other functions write in the caller's transaction.
class RestoredTable {
  public:
    RestoredTable(Database& database, std::string revision, Numbering numbering);

    /// Creates it as the shadow table of step_tables.hpp.
    void create();
    /// Copies the rows with after < rowid <= through, and replaces earlier copies of them.
    void copy(std::int64_t after, std::int64_t through);
    /// Call it once the table is named `pours`.
    void create_triggers();

  private:
    [[nodiscard]] bool has_column(std::string_view name) const;
    [[nodiscard]] std::string source_of(std::string_view name) const;
    [[nodiscard]] std::string recorded_at_source() const;
    [[nodiscard]] std::string create_sql() const;
    void add_own_columns();
    void add_revision_columns();
    void add_own_keys();

    Database& database_;
    std::string revision_;
    Numbering numbering_;
    TableShape expected_;
    std::vector<ColumnInfo> columns_;  ///< of the altered table
    std::string own_key_;              ///< the tap's own INTEGER PRIMARY KEY, or empty
    std::string names_;
    std::string sources_;
};

}  // namespace tapline::journal
