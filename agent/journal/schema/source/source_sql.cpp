#include "agent/journal/schema/source/source_sql.hpp"

#include <vector>

#include <fmt/format.h>

#include "agent/journal/file/database.hpp"
#include "common/strings.hpp"
#include "common/wire/wire.hpp"

namespace tapline::journal {

namespace {

// No statement of a trigger may break a constraint, because the program's conflict clause replaces
// ours. The numbers are those of RowState.

// It also fires if the INSERT ends as an UPDATE, or is ignored. So it only notes its second, as a
// negative state, and the row counts as replaced if another trigger follows within that second.
constexpr std::string_view before_insert_sql = R"sql(
    UPDATE _tapline_source_row SET _tapline_is_absent = -1 - strftime('%s', 'now')
    WHERE _tapline_key = {new_key} AND _tapline_values IS NOT NULL AND _tapline_is_absent NOT IN (1, 2);
)sql";
constexpr std::string_view finish_insert_sql = R"sql(
    UPDATE _tapline_source_row SET _tapline_is_absent = CASE _tapline_is_absent WHEN -1 - strftime('%s', 'now') THEN 2 ELSE 0 END
    WHERE _tapline_key = {} AND _tapline_is_absent < 0;)sql";

// Without a time, nothing tells a replaced row from a new pour with its key.
constexpr std::string_view after_insert_sql = R"sql(
    UPDATE _tapline_source_row SET _tapline_is_absent = 1
    WHERE _tapline_key = {new_key} AND NOT EXISTS (SELECT 1 FROM {table} WHERE {is_new} AND ({has_time} OR {is_timed:d} AND ({condition}) IS NOT 1));)sql";

constexpr std::string_view follow_key_sql = R"sql(
    DELETE FROM _tapline_source_row WHERE _tapline_key = {new_key} AND {new_key} IS NOT {old_key};
    UPDATE _tapline_source_row SET _tapline_key = {new_key} WHERE _tapline_key = {old_key} AND {new_key} <> {old_key};)sql";

// 1. A reused key with another time is a new pour. The old entry stays, under another key.
// 2. A person decides on any other row that may be a new pour. A mere correction is only noted.
// 3. An unlisted row is copied, unless it equals a listed one. What isn't copied becomes doubtful.
constexpr std::string_view copy_source_row_sql = R"sql(
    UPDATE _tapline_source_row SET _tapline_key = lower(hex(randomblob(16))), _tapline_is_absent = 2
    WHERE _tapline_key = {new_key} AND EXISTS (SELECT 1 {complete_row} AND {has_time} AND NOT {same_time}
        AND (_tapline_is_absent = 2 OR _tapline_is_absent = 1 AND _tapline_values NOT GLOB '*|' || {volume}));
    UPDATE _tapline_source_row SET _tapline_values = NULL
    WHERE _tapline_key = {new_key} AND EXISTS (SELECT 1 {complete_row} AND CASE
        WHEN _tapline_values = {values} THEN _tapline_is_absent = 1 AND NOT {has_time}
        ELSE _tapline_is_absent IN (1, 2) OR _tapline_values GLOB '*|0' OR _tapline_values GLOB '*|' OR NOT {same_time} END);
    UPDATE _tapline_source_row SET _tapline_is_absent = coalesce(
        (SELECT CASE WHEN _tapline_values <> {values} THEN 3 ELSE 0 END {complete_row}), _tapline_is_absent)
    WHERE _tapline_key = {new_key};
    INSERT INTO _tapline_source_pour SELECT {key}, {values}, {pour_id}{pour_values}
    {unlisted} AND {is_new}
        AND NOT ({has_time} AND EXISTS (SELECT 1 FROM _tapline_source_row WHERE _tapline_values = {values}));
    DELETE FROM _tapline_source_pour;
    INSERT INTO _tapline_source_row SELECT {key}, NULL, 0
    {unlisted} AND {is_new};
)sql";

// REPLACE fires this too if recursive_triggers is on, and its row must not be forgotten.
constexpr std::string_view after_delete_sql = R"sql(
    DELETE FROM _tapline_source_row
    WHERE _tapline_key = {old_key} AND NOT {is_timed:d} AND _tapline_is_absent <> 2 AND _tapline_values IS NOT NULL;
    UPDATE _tapline_source_row SET _tapline_is_absent = 2 WHERE _tapline_key = {old_key};
)sql";

// A DELETE has no conflict clause to pass on, so OR IGNORE holds here for the constraints that
// revisions have added to `pours`.
constexpr std::string_view relay_sql = R"sql(
    INSERT OR IGNORE INTO pours ({columns}) SELECT {old_columns}
    WHERE NOT EXISTS (SELECT 1 FROM pours AS p WHERE p.client_tx_id = OLD.client_tx_id);
    INSERT OR IGNORE INTO _tapline_source_row SELECT OLD._tapline_key, OLD._tapline_values, 0 WHERE changes() > 0;
)sql";

std::string as_integer(std::string_view expression) {
    return fmt::format("coalesce(CAST(round({}) AS INTEGER), '')", expression);
}

std::string as_short_text(std::string_view expression) {
    return fmt::format("substr(coalesce({}, ''), 1, 100)", expression);
}

/// A migration that only changes a column's type leaves this text as it is. It ends with the time,
/// the tap and the volume.
std::string comparable_values(const Source& source, bool of_pour) {
    std::vector<std::string> parts;
    for (const auto& [column, expression] : source.values) {
        const std::string& value = of_pour ? column : expression;
        if (column == "tap_id" || column == "volume_ml") {
            parts.push_back(as_integer(value));
        } else if (column == "card_uid" || column == "start_ts" || column == "end_ts") {
            parts.push_back(as_short_text(value));
        }
    }
    return "(" + joined(parts, " || '|' || ") + ")";
}

/// The start comes first, because it stays the same while the beer flows.
std::string time_expression(const Source& source) {
    for (const char* column : {"start_ts", "end_ts"}) {
        if (source.values.contains(column)) {
            return as_short_text(source.values.at(column));
        }
    }
    return {};
}

}  // namespace

SourceSql::SourceSql(const Source& source)
    : source_(source),
      table_(quote_name(source.table)),
      key_column_(table_ + "." + quote_name(source.key)),
      key_(key_of(table_)),
      values_(comparable_values(source, false)),
      time_(time_expression(source)),
      row_has_time_(has_time() ? "(" + time_ + " <> '')" : "0"),
      unlisted_rows_(fmt::format(
          "FROM {} WHERE {} IS NOT NULL AND ({})\n"
          "        AND NOT EXISTS (SELECT 1 FROM _tapline_source_row WHERE _tapline_key = {})",
          table_,
          key_column_,
          source.condition,
          key_
      )) {}

std::string SourceSql::key_of(std::string_view row) const {
    return fmt::format(
        "CASE typeof({0}.{1}) WHEN 'blob' THEN hex({0}.{1}) ELSE CAST({0}.{1} AS TEXT) END",
        row,
        quote_name(source_.key)
    );
}

std::string SourceSql::id_prefix(const std::string& key) const {
    return fmt::format("{} || substr({}, -40) || '-'", quote_text(source_.id + "-"), key);
}

// The prefix ends with '-', which '.' follows.
std::string has_id_prefix(std::string_view column) {
    return fmt::format("{0} >= ?1 AND {0} < substr(?1, 1, length(?1) - 1) || '.'", column);
}

// Key and time give a row the same id however often it is copied, so central charges it once.
std::string SourceSql::pour_id(const std::string& suffix) const {
    if (!has_time()) {
        return id_prefix(key_) + " || " + suffix;
    }
    return fmt::format(
        "{0} || CASE WHEN typeof({1}) = 'text' AND {1} <> '' AND {1} NOT GLOB '*[^ -~]*' THEN "
        "replace(substr({1}, 1, 32), ' ', 'T') ELSE {2} END",
        id_prefix(key_),
        time_,
        suffix
    );
}

std::string SourceSql::pour_columns(std::string_view qualifier) const {
    std::string columns = fmt::format("{}client_tx_id", qualifier);
    for (const auto& [column, expression] : source_.values) {
        columns += fmt::format(", {}{}", qualifier, quote_name(column));
    }
    return columns;
}

// A value that is cut is still too large to send, so it is treated like the whole one.
std::string SourceSql::pour_values() const {
    std::string values;
    for (const auto& [column, expression] : source_.values) {
        values += fmt::format(
            ", CASE WHEN length({0}) > {1} THEN substr({0}, 1, {1}) ELSE {0} END",
            expression,
            wire::max_batch_bytes
        );
    }
    return values;
}

std::string SourceSql::in_trigger(std::string_view sql) const {
    const std::string is_new = key_column_ + " = NEW." + quote_name(source_.key);
    return fmt::format(
        fmt::runtime(sql),
        fmt::arg("table", table_),
        fmt::arg("key", key_),
        fmt::arg("new_key", key_of("NEW")),
        fmt::arg("old_key", key_of("OLD")),
        fmt::arg("is_new", is_new),
        fmt::arg("condition", "NOT NOT (" + source_.condition + ")"),
        fmt::arg(
            "complete_row",
            fmt::format("FROM {} WHERE {} AND ({})", table_, is_new, source_.condition)
        ),
        fmt::arg("unlisted", unlisted_rows_),
        fmt::arg("values", values_),
        fmt::arg("volume", as_integer(source_.values.at("volume_ml"))),
        fmt::arg("is_timed", has_time()),
        fmt::arg("has_time", row_has_time_),
        fmt::arg(
            "same_time",
            has_time() ? "(instr('|' || _tapline_values, '|' || " + time_ + " || '|') > 0)" : "1"
        ),
        // A power cut or a restored card makes SQLite give a key again whose pour central has.
        fmt::arg("pour_id", pour_id("lower(hex(randomblob(5)))")),
        fmt::arg("pour_values", pour_values()),
        fmt::arg("columns", pour_columns()),
        fmt::arg("old_columns", pour_columns("OLD."))
    );
}

std::map<std::string, std::string> SourceSql::triggers() const {
    std::map<std::string, std::string> triggers;
    const auto add = [&](const char* suffix, const std::string& event, const std::string& body) {
        const std::string name = std::string(source_trigger_prefix) + suffix;
        triggers[name] = fmt::format("CREATE TRIGGER {} {} BEGIN{}END", name, event, body);
    };
    const std::string copy_row = in_trigger(copy_source_row_sql);
    const std::string finish_new = fmt::format(finish_insert_sql, key_of("NEW"));
    const std::string finish_old = fmt::format(finish_insert_sql, key_of("OLD"));
    add("reuse", "BEFORE INSERT ON " + table_, in_trigger(before_insert_sql));
    add("insert", "AFTER INSERT ON " + table_, finish_new + in_trigger(after_insert_sql) + copy_row
    );
    add("update", "AFTER UPDATE ON " + table_, finish_old + in_trigger(follow_key_sql) + copy_row);
    add("delete", "AFTER DELETE ON " + table_, finish_old + in_trigger(after_delete_sql));
    add("relay", "AFTER DELETE ON _tapline_source_pour", in_trigger(relay_sql));
    return triggers;
}

std::string SourceSql::create_relay() const {
    return fmt::format(
        "CREATE TABLE _tapline_source_pour (_tapline_key, _tapline_values, {})", pour_columns()
    );
}

std::string SourceSql::mark_missing_rows() const {
    return fmt::format(
        R"sql(
UPDATE _tapline_source_row SET _tapline_is_absent = 1 WHERE _tapline_is_absent NOT IN (1, {3})
    AND _tapline_key NOT IN (SELECT {1} FROM {0} WHERE {2} IS NOT NULL))sql",
        table_,
        key_,
        key_column_,
        has_time() ? 2 : 1
    );
}

std::string SourceSql::forget_missing_rows() const {
    return has_time() ? "UPDATE _tapline_source_row SET _tapline_is_absent = 2 WHERE "
                        "_tapline_is_absent = 1"
                      : "DELETE FROM _tapline_source_row WHERE _tapline_is_absent = 1";
}

std::string SourceSql::select_open_rows(const SourceSql& earlier, const std::string& unpaid) const {
    return fmt::format(
        R"sql(
SELECT {key_column}, {key}, {prefix}, {earlier_prefix}, NOT NOT ({unpaid}), {values}, {earlier_values}, {has_time},
    _tapline_is_absent, _tapline_values
FROM {table} LEFT JOIN _tapline_source_row ON _tapline_key = {key}
WHERE {key_column} IS NOT NULL AND ({condition}) AND NOT (_tapline_values IS {values} AND _tapline_is_absent = 0)
ORDER BY {key_column})sql",
        fmt::arg("table", table_),
        fmt::arg("key_column", key_column_),
        fmt::arg("key", key_),
        fmt::arg("prefix", id_prefix(key_)),
        fmt::arg("earlier_prefix", id_prefix(earlier.key_)),
        fmt::arg("unpaid", unpaid),
        fmt::arg("values", values_),
        fmt::arg("earlier_values", earlier.values_),
        fmt::arg("has_time", row_has_time_),
        fmt::arg("condition", source_.condition)
    );
}

std::string SourceSql::select_rows(const std::string& condition) const {
    return fmt::format(
        "SELECT {0}, {1}, {2}, {3} FROM {4} WHERE {0} IS NOT NULL AND ({5}) AND ({6}) ORDER BY {0}",
        key_column_,
        id_prefix(key_),
        values_,
        row_has_time_,
        table_,
        source_.condition,
        condition
    );
}

// Pours that are copied late count like those of an adoption: only their own times date them.
std::string SourceSql::copy_one_row() const {
    return fmt::format(
        "INSERT OR IGNORE INTO pours ({}, recorded_at, legacy_status) SELECT ?1{}, NULL, 'new' "
        "FROM "
        "{} WHERE {} = ?2 AND NOT EXISTS (SELECT 1 FROM pours AS p WHERE p.client_tx_id = ?1)",
        pour_columns(),
        pour_values(),
        table_,
        key_column_
    );
}

// If a power cut undoes the copy, its repetition gives the same ids.
std::string SourceSql::copy_unlisted_rows() const {
    return fmt::format(
        "INSERT OR IGNORE INTO pours ({}, recorded_at, legacy_status) SELECT {}{}, NULL, 'new' {} "
        "ORDER BY {}",
        pour_columns(),
        pour_id(std::to_string(source_.catch_ups)),
        pour_values(),
        unlisted_rows_,
        key_column_
    );
}

std::string SourceSql::list_copied_rows() const {
    return fmt::format(
        "INSERT INTO _tapline_source_row SELECT {}, CASE WHEN ({}) IN (SELECT p.client_tx_id FROM "
        "pours AS p) THEN {} END, 0 {}",
        key_,
        pour_id(std::to_string(source_.catch_ups)),
        values_,
        unlisted_rows_
    );
}

std::string SourceSql::doubt_unlisted_rows() const {
    return fmt::format(
        "INSERT INTO _tapline_source_row SELECT {}, NULL, 0 {}", key_, unlisted_rows_
    );
}

std::string SourceSql::skip_unlisted_rows(const std::string& unpaid) const {
    return fmt::format(
        "INSERT INTO _tapline_source_row SELECT {}, {}, 0 {} AND (NOT ({})) IS NOT 0",
        key_,
        values_,
        unlisted_rows_,
        unpaid
    );
}

std::string SourceSql::select_copied_pours() const {
    return fmt::format(
        "SELECT seq, client_tx_id, {} FROM pours WHERE seq > ?1 AND seq <= ?2 AND "
        "instr(client_tx_id, {}) = 1 ORDER BY seq",
        comparable_values(source_, true),
        quote_text(source_.id + "-")
    );
}

std::string SourceSql::select_listed_rows() const {
    return fmt::format(
        "SELECT {}, _tapline_values FROM _tapline_source_row WHERE _tapline_values IS NOT NULL AND "
        "_tapline_is_absent <> 2",
        id_prefix("_tapline_key")
    );
}

std::string SourceSql::complete_rows() const {
    const auto card = source_.values.find("card_uid");
    return fmt::format(
        "(SELECT {} AS key, ({}) AS tap, ({}) AS ml, {} AS card, {} AS time FROM {} WHERE ({}))",
        key_column_,
        source_.values.at("tap_id"),
        source_.values.at("volume_ml"),
        card == source_.values.end() ? "''" : as_short_text(card->second),
        has_time() ? time_ : "''",
        table_,
        source_.condition
    );
}

}  // namespace tapline::journal
