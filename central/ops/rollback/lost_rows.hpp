// Finds the rows behind a loss: their values now and after the rollback, and the SQL that applies
// them again. Whether there is a loss is decided by checksums (losses.hpp).
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/row_copy.hpp"
#include "central/ops/rollback/carry.hpp"

namespace tapline::change {

/// Of one table or column.
inline constexpr int most_lost_rows = 20'000;

struct LostRows {
    std::string unlisted{};            ///< why the rows can't be listed; empty: they are all here
    std::vector<std::string> lines{};  ///< one for each row
    std::string sql{};                 ///< INSERTs and UPDATEs
    std::string deletes{};
    std::int64_t depth = 0;       ///< of the table below those that it refers to
    bool retyped = false;         ///< a column has another type after the rollback
    std::string doubt{};          ///< why a person must check the SQL before it runs; empty: none
    std::string checksum{};       ///< of values that the lines don't show, such as deleted rows
    bool includes_pours = false;  ///< so each new pour changes the list
    bool has_inserts = false;
};

/// "3-rows-1a2b3c4d" accepts the loss of these values and no others. Empty without rows.
[[nodiscard]] std::string confirmation_token(const LostRows& rows);

/// The rows of one name of a Fingerprint, as they are before the rollback. The session is in a
/// transaction that keeps writers out.
class RowsAtRisk {
  public:
    /// since: only rows written after that snapshot (pg::snapshot_of); empty: all.
    RowsAtRisk(const Columns& base, std::string name, std::string since)
        : base_(base), name_(std::move(name)), since_(std::move(since)) {}

    /// Of a table or column that the rollback drops. filled: the change wrote values there, so a
    /// row with the default value may have been edited.
    [[nodiscard]] LostRows dropped(pg::Session& session, bool filled);
    /// Those that differ in the restored copy. pours: of edited_pours, for the table of pours.
    [[nodiscard]] LostRows beside(
        pg::Session& session, pg::Session& copy, const std::vector<std::string>& pours
    );
    /// Before a downgrade, for altered().
    void remember(pg::Session& session);
    [[nodiscard]] LostRows altered(pg::Session& session) const;

  private:
    struct Row {
        std::vector<std::string> values;  ///< SQL literals, in the order of the table's columns
        bool is_recent = true;
    };

    /// By the condition that finds the row: "keg_id = '7'".
    using Rows = std::map<std::string, Row>;

    void describe(pg::Session& session, pg::Session& other);
    [[nodiscard]] Subject subject_in(pg::Session& session) const;
    [[nodiscard]] std::string key_sql() const;
    [[nodiscard]] std::string recent_sql() const;
    [[nodiscard]] bool is_compared(std::size_t column) const;
    [[nodiscard]] std::vector<std::string> values_sql(const Subject& subject) const;
    [[nodiscard]] Rows read(pg::Session& session, const std::string& where, pg::ArrayBuilder& given)
        const;
    [[nodiscard]] Rows read_of(
        pg::Session& session,
        const Subject& subject,
        const std::string& where,
        pg::ArrayBuilder& given
    ) const;
    [[nodiscard]] pg::ArrayBuilder differing_groups(pg::Session& session, pg::Session& copy) const;
    /// For a table whose key the change has replaced: the rows whose other values the copy lacks.
    [[nodiscard]] LostRows unmatched(pg::Session& session, pg::Session& copy);
    [[nodiscard]] LostRows compare(const Rows& now, const Rows& then) const;
    void add_new(LostRows& lost, const std::string& key, const Row& now) const;
    void add_changed(LostRows& lost, const std::string& key, const Row& now, const Row& then) const;

    Columns base_;
    std::string name_;
    std::string since_;
    Subject subject_;
    pg::SharedTable table_;
    std::int64_t depth_ = 0;
    std::string sequences_sql_;
    Rows remembered_;
    std::string unlisted_;
};

}  // namespace tapline::change
