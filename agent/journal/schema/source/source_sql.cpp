#include "agent/journal/schema/source/source_sql.hpp"

#include <vector>

#include <fmt/format.h>

#include "agent/journal/file/database.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

/// A migration that only changes a column's type leaves this text as it is.
std::string comparable_values(const Source& source) {
    std::vector<std::string> parts;
    for (const auto& [column, expression] : source.values) {
        if (column == "tap_id" || column == "volume_ml") {
            parts.push_back(fmt::format("coalesce(CAST(round({}) AS INTEGER), '')", expression));
        } else if (column == "card_uid" || column == "start_ts" || column == "end_ts") {
            parts.push_back(fmt::format("coalesce({}, '')", expression));
        }
    }
    return "(" + joined(parts, " || '|' || ") + ")";
}

/// Returns "" if the source has no time.
std::string time_expression(const Source& source) {
    for (const char* column : {"end_ts", "start_ts"}) {
        if (source.values.contains(column)) {
            return source.values.at(column);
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
      values_(comparable_values(source)),
      has_time_(!time_expression(source).empty()),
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

std::string SourceSql::pour_columns() const {
    std::string columns = "client_tx_id";
    for (const auto& [column, expression] : source_.values) {
        columns += ", " + quote_name(column);
    }
    return columns;
}

std::string SourceSql::select_pours(const std::string& id_suffix) const {
    std::string select = fmt::format(
        "SELECT {} || substr({}, -40) || '-' || {}", quote_text(source_.id + "-"), key_, id_suffix
    );
    for (const auto& [column, expression] : source_.values) {
        select += fmt::format(", ({})", expression);
    }
    return select;
}

// The id has a random end, because a power cut or a restored card makes SQLite give a key again
// whose pour central has already. A pour that a CHECK refuses is left to a person, and so is
// an absent key that returns, unless it is certain to be the same row.
std::string SourceSql::copy_new_row() const {
    return fmt::format(
        R"sql(
    UPDATE _tapline_source_row SET _tapline_values = NULL, _tapline_is_absent = 0
    WHERE _tapline_key = {new_key} AND _tapline_is_absent
        AND NOT ({has_time:d} AND _tapline_values IS (SELECT {values} FROM {table} WHERE {is_new}));
    INSERT OR IGNORE INTO pours ({columns})
    {pours}
    {unlisted} AND {is_new};
    INSERT INTO _tapline_source_row SELECT {key}, CASE WHEN changes() > 0 THEN {values} END, 0
    {unlisted} AND {is_new};
    UPDATE _tapline_source_row SET _tapline_is_absent = 0,
        _tapline_values = coalesce((SELECT {values} FROM {table} WHERE {is_new}), _tapline_values)
    WHERE _tapline_key = {new_key} AND _tapline_values IS NOT NULL;
)sql",
        fmt::arg("table", table_),
        fmt::arg("key", key_),
        fmt::arg("values", values_),
        fmt::arg("has_time", has_time_),
        fmt::arg("new_key", key_of("NEW")),
        fmt::arg("is_new", key_column_ + " = NEW." + quote_name(source_.key)),
        fmt::arg("columns", pour_columns()),
        fmt::arg("pours", select_pours("lower(hex(randomblob(5)))")),
        fmt::arg("unlisted", unlisted_rows_)
    );
}

std::map<std::string, std::string> SourceSql::triggers() const {
    const std::string follow_key = fmt::format(
        R"sql(
    DELETE FROM _tapline_source_row WHERE _tapline_key = {0} AND {0} IS NOT {1};
    UPDATE _tapline_source_row SET _tapline_key = {0} WHERE _tapline_key = {1} AND {0} <> {1};)sql",
        key_of("NEW"),
        key_of("OLD")
    );
    const std::string forget_row = fmt::format(
        "\n    DELETE FROM _tapline_source_row WHERE _tapline_key = {};\n", key_of("OLD")
    );
    std::map<std::string, std::string> triggers;
    for (const auto& [event, body] :
         {std::pair{"INSERT", copy_new_row()},
          {"UPDATE", follow_key + copy_new_row()},
          {"DELETE", forget_row}}) {
        const std::string name = std::string(source_trigger_prefix) + lower_case(event);
        triggers[name] =
            fmt::format("CREATE TRIGGER {} AFTER {} ON {} BEGIN{}END", name, event, table_, body);
    }
    return triggers;
}

// A row that is absent may be on its way back in a migration that takes several transactions.
std::string SourceSql::compare_rows() const {
    return fmt::format(
        R"sql(
UPDATE _tapline_source_row SET _tapline_is_absent = NOT _tapline_is_absent,
    _tapline_values = CASE WHEN {4:d} OR NOT _tapline_is_absent THEN _tapline_values END
WHERE _tapline_is_absent = (_tapline_key IN (SELECT {1} FROM {0} WHERE {3} IS NOT NULL));
UPDATE _tapline_source_row SET _tapline_values = NULL WHERE _tapline_key IN (
    SELECT {1} FROM {0} WHERE {2} <> (SELECT _tapline_values FROM _tapline_source_row WHERE _tapline_key = {1})))sql",
        table_,
        key_,
        values_,
        key_column_,
        has_time_
    );
}

std::string SourceSql::forget_missing_rows() const {
    return fmt::format(
        "DELETE FROM _tapline_source_row WHERE _tapline_key NOT IN (SELECT {} FROM {} WHERE {} IS "
        "NOT NULL)",
        key_,
        table_,
        key_column_
    );
}

std::string SourceSql::doubt_unlisted_rows() const {
    return fmt::format(
        "INSERT INTO _tapline_source_row SELECT {}, NULL, 0 {}", key_, unlisted_rows_
    );
}

std::string SourceSql::decide(const std::string& unpaid) const {
    return fmt::format(
        R"sql(
DELETE FROM _tapline_source_row WHERE _tapline_values IS NULL
    AND (_tapline_is_absent OR _tapline_key IN (SELECT {1} FROM {0} WHERE ({3})));
INSERT OR REPLACE INTO _tapline_source_row SELECT {1}, {2}, 0 FROM {0}
WHERE EXISTS (SELECT 1 FROM _tapline_source_row WHERE _tapline_key = {1} AND _tapline_values IS NULL))sql",
        table_,
        key_,
        values_,
        unpaid
    );
}

std::string SourceSql::refresh_values() const {
    return fmt::format(
        R"sql(
INSERT OR REPLACE INTO _tapline_source_row SELECT {1}, {2}, 0 FROM {0}
WHERE {2} <> (SELECT _tapline_values FROM _tapline_source_row WHERE _tapline_key = {1}))sql",
        table_,
        key_,
        values_
    );
}

// These pours count like those of an adoption: only their own times date them. If a power cut
// undoes the copy, its repetition gives the same ids. After a restored card, only the time tells
// that a key belongs to another pour.
std::string SourceSql::copy_unlisted_rows() const {
    const std::string suffix = fmt::format(
        "{} || coalesce('-' || replace(substr({}, 1, 32), ' ', 'T'), '')",
        source_.catch_ups,
        has_time_ ? time_expression(source_) : "NULL"
    );
    return fmt::format(
        "INSERT INTO pours ({}, recorded_at, legacy_status) {}, NULL, 'new' {} ORDER BY {}",
        pour_columns(),
        select_pours(suffix),
        unlisted_rows_,
        key_column_
    );
}

std::string SourceSql::list_unlisted_rows() const {
    return fmt::format(
        "INSERT INTO _tapline_source_row SELECT {}, {}, 0 {}", key_, values_, unlisted_rows_
    );
}

std::string SourceSql::count_complete_rows() const {
    return fmt::format("SELECT count(*) FROM {} WHERE ({})", table_, source_.condition);
}

std::string SourceSql::count_rows_without_key() const {
    return fmt::format("{} AND {} IS NULL", count_complete_rows(), key_column_);
}

}  // namespace tapline::journal
