// The SQL that copies the rows of a program's own table, its source, into `pours`. Pure.
//
// _tapline_source_row lists the rows that have been dealt with, by their keys. It also has each
// row's values, by which a reused key is recognised. NULL there means that a person must decide.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace tapline::journal {

inline constexpr std::string_view source_rows_table = "_tapline_source_row";
inline constexpr std::string_view source_trigger_prefix = "_tapline_source_on_";

struct Source {
    std::string table;
    std::string key;
    /// For columns of `pours`, an SQL expression over the table's columns.
    std::map<std::string, std::string> values;
    std::string condition = "1";  ///< holds once a row is complete
    std::string id{};             ///< random; each pour's id begins with it
    std::int64_t catch_ups = 0;
    bool is_stopped = false;  ///< its list of rows is kept, in case it is connected again
};

class SourceSql {
  public:
    /// The source must have passed check_source(), and must outlive this.
    explicit SourceSql(const Source& source);

    /// By name. They use only syntax that any SQLite of a tap's program can read.
    [[nodiscard]] std::map<std::string, std::string> triggers() const;

    /// Marks the listed rows that have left the table, and doubts those whose values have changed.
    [[nodiscard]] std::string compare_rows() const;
    [[nodiscard]] std::string forget_missing_rows() const;
    [[nodiscard]] std::string doubt_unlisted_rows() const;
    /// The doubtful rows for which `unpaid` holds become unlisted, and the others count as copied.
    [[nodiscard]] std::string decide(const std::string& unpaid) const;
    [[nodiscard]] std::string refresh_values() const;
    [[nodiscard]] std::string copy_unlisted_rows() const;
    [[nodiscard]] std::string list_unlisted_rows() const;

    [[nodiscard]] std::string count_complete_rows() const;
    [[nodiscard]] std::string count_rows_without_key() const;

  private:
    [[nodiscard]] std::string key_of(std::string_view row) const;
    [[nodiscard]] std::string select_pours(const std::string& id_suffix) const;
    [[nodiscard]] std::string pour_columns() const;
    [[nodiscard]] std::string copy_new_row() const;

    const Source& source_;
    std::string table_;
    std::string key_column_;
    std::string key_;
    std::string values_;
    bool has_time_;              ///< without one, two pours may have the same values
    std::string unlisted_rows_;  ///< FROM and WHERE
};

}  // namespace tapline::journal
