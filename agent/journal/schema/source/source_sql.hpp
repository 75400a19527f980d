// The SQL that copies the rows of a program's own table, its source, into `pours`. Pure.
//
// _tapline_source_row, the list, has the key of each row that has been dealt with. It also has the
// row's card, times, tap and volume as one text, by which the row is recognised. NULL there means
// that a person must decide.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace tapline::journal {

inline constexpr std::string_view source_rows_table = "_tapline_source_row";
/// Each pour passes through this table, which is empty between two statements.
inline constexpr std::string_view source_relay_table = "_tapline_source_pour";
inline constexpr std::string_view source_trigger_prefix = "_tapline_source_on_";

/// The list's column _tapline_is_absent. A negative number is left by an INSERT that was ignored.
enum class RowState {
    present = 0,
    vanished = 1,  ///< while the triggers were missing, so a migration may bring it back
    replaced = 2,  ///< a trigger saw it deleted, or saw an INSERT with its key
    changed = 3,   ///< it was corrected after it was sent
};

struct Source {
    std::string table;
    std::string key;
    /// For columns of `pours`, an SQL expression over the table's columns.
    std::map<std::string, std::string> values;
    std::string condition = "1";  ///< holds once a row is complete
    std::string id{};             ///< random; each pour's id begins with it
    std::int64_t catch_ups = 0;   ///< of two versions, the newer has more
    bool is_stopped = false;      ///< its list of rows is kept, in case it is connected again
};

/// The condition that the pour id in `column` begins with the id prefix in ?1. It can use an index.
[[nodiscard]] std::string has_id_prefix(std::string_view column);

class SourceSql {
  public:
    /// The source must have passed check_source(), and must outlive this.
    explicit SourceSql(const Source& source);

    [[nodiscard]] bool has_time() const { return !time_.empty(); }

    /// By name. They use only syntax that any SQLite of a tap's program can read.
    [[nodiscard]] std::map<std::string, std::string> triggers() const;
    [[nodiscard]] std::string create_relay() const;

    [[nodiscard]] std::string mark_missing_rows() const;
    /// Lets new pours take the keys of the rows that have vanished.
    [[nodiscard]] std::string forget_missing_rows() const;
    /// The complete rows that the list doesn't have as they are. Its columns are those of OpenRow
    /// in source_catch_up.cpp. `earlier` has filled the list.
    [[nodiscard]] std::string select_open_rows(const SourceSql& earlier, const std::string& unpaid)
        const;
    /// The key, the prefix of its pour's id, the values and whether there is a time, of each
    /// complete row that meets `condition`.
    [[nodiscard]] std::string select_rows(const std::string& condition) const;
    /// ?1 the pour's id, ?2 the row's key
    [[nodiscard]] std::string copy_one_row() const;
    [[nodiscard]] std::string doubt_unlisted_rows() const;
    [[nodiscard]] std::string skip_unlisted_rows(const std::string& unpaid) const;
    [[nodiscard]] std::string copy_unlisted_rows() const;
    /// Those that weren't copied become doubtful.
    [[nodiscard]] std::string list_copied_rows() const;

    /// seq, id and values of this source's pours after ?1 and through ?2.
    [[nodiscard]] std::string select_copied_pours() const;
    /// How its pour's id begins, and the values, of each listed row.
    [[nodiscard]] std::string select_listed_rows() const;
    /// A subquery of the complete rows, with the columns key, tap, ml, card and time.
    [[nodiscard]] std::string complete_rows() const;

  private:
    [[nodiscard]] std::string key_of(std::string_view row) const;
    [[nodiscard]] std::string id_prefix(const std::string& key) const;
    /// `suffix` serves for a row without a time.
    [[nodiscard]] std::string pour_id(const std::string& suffix) const;
    [[nodiscard]] std::string pour_values() const;
    [[nodiscard]] std::string pour_columns(std::string_view qualifier = "") const;
    [[nodiscard]] std::string in_trigger(std::string_view sql) const;

    const Source& source_;
    std::string table_;
    std::string key_column_;
    std::string key_;
    std::string values_;
    std::string time_;  ///< empty if there is none; then two pours may have the same values
    std::string row_has_time_;
    std::string unlisted_rows_;  ///< FROM and WHERE
};

}  // namespace tapline::journal
