#include "agent/own_table/table_query.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include <fmt/format.h>
#include <sqlite3.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/file/schema_queries.hpp"
#include "agent/journal/schema/sql/fence.hpp"
#include "agent/own_table/expression.hpp"
#include "common/log.hpp"
#include "common/net/url.hpp"
#include "common/parse_integer.hpp"
#include "common/strings.hpp"
#include "common/time_value.hpp"

namespace tapline::own_table {

namespace {

using journal::Database;
using journal::quote_name;
using journal::Statement;

constexpr std::string_view sql_primary_key =
    "SELECT lower(name) FROM pragma_table_info(?1) WHERE pk ORDER BY pk";
constexpr std::string_view sql_lacks_rowid =
    "SELECT wr FROM pragma_table_list(?1) WHERE type = 'table'";
constexpr std::string_view sql_unique_indexes =
    "SELECT name FROM pragma_index_list(?1) WHERE \"unique\" AND NOT partial";
constexpr std::string_view sql_index_columns = "SELECT lower(name) FROM pragma_index_info(?1)";

/// The first text that a statement has taken for a number. All queries of a connection share the
/// SQL function that sets it.
// NOLINTNEXTLINE(cppcoreguidelines-avoid-non-const-global-variables): see above
thread_local std::optional<std::string> not_a_number;

void note_text(std::string_view text) {
    if (!not_a_number && !read_number(Text{std::string(text)})) {
        not_a_number = text;
    }
}

std::vector<std::string> names_from(
    Database& database, std::string_view sql, const std::string& of
) {
    return journal::all_texts(database.prepare(sql).bind(1, of));
}

std::vector<std::string> quoted(std::vector<std::string> names) {
    std::ranges::transform(names, names.begin(), quote_name);
    return names;
}

std::string placeholders(std::size_t count) {
    return joined(std::vector<std::string>(count, "?"));
}

void bind_position(Statement& statement, const Position& position) {
    for (int place = 0; const Value& value : position) {
        statement.bind(++place, value);
    }
}

/// Returns "" if it compiles.
std::string compile_fault(Database& database, const std::string& sql) {
    try {
        static_cast<void>(database.prepare(sql));
        return {};
    } catch (const Error& error) {
        if (!journal::is_sql_error(error)) {
            throw;
        }
        return journal::reason_of(database, error);
    }
}

[[noreturn]] void refuse_table(Database& database, const std::string& table) {
    Database scratch = Database::scratch();
    const std::string create = journal::table_sql(database, table);
    const std::string fault = create.empty() ? "" : compile_fault(scratch, create);
    throw Error(
        ErrorKind::usage,
        "no_such_table",
        !fault.empty() ? fmt::format(
                             "the agent's SQLite {} can't read the table {}: {}",
                             sqlite3_libversion(),
                             printable(table),
                             printable(fault)
                         )
                       : fmt::format("the program has no ordinary table {}", printable(table)),
        !fault.empty()
            ? "Have the program define the table without that syntax."
            : "Name the table into which it writes its pours with `journal connect FILE --table "
              "NAME`. Start the program once if it hasn't made that table yet."
    );
}

[[noreturn]] void refuse_expression(const std::string& expression, const std::string& fault) {
    throw Error(
        ErrorKind::usage,
        "bad_expression",
        fmt::format("`{}` can't be used: {}", printable(expression, 100), printable(fault)),
        "Give `journal connect FILE` an expression over the table's present columns."
    );
}

void check_key(Database& database, const std::string& table, const std::vector<std::string>& key) {
    const auto is_key = [&key](const std::vector<std::string>& columns) {
        return std::ranges::is_permutation(columns, key);
    };
    const auto is_key_index = [&](const std::string& index) {
        return is_key(names_from(database, sql_index_columns, index));
    };
    if (!is_key(names_from(database, sql_primary_key, table)) &&
        std::ranges::none_of(names_from(database, sql_unique_indexes, table), is_key_index)) {
        throw Error(
            ErrorKind::usage,
            "unstable_key",
            key.front().empty()
                ? fmt::format("the table {} has no primary key", printable(table))
                : printable(fmt::format("{} isn't a unique key of {}", joined(key), table)),
            "Name unique columns that never change with `journal connect FILE --key`, or have the "
            "program's developer add one, such as id INTEGER PRIMARY KEY. A bare rowid changes in "
            "a rebuild."
        );
    }
}

/// Returns the blob whose text_of() this may be.
Blob blob_of(const std::string& text) {
    std::string escaped;
    for (std::size_t at = 0; at < text.size(); at += 2) {
        escaped += "%" + text.substr(at, 2);
    }
    return {percent_decoded(escaped)};
}

}  // namespace

std::string primary_key_of(Database& database, const std::string& table) {
    return joined(names_from(database, sql_primary_key, table), ",");
}

TableQuery::TableQuery(Database& database, const Definition& definition)
    : database_(database), definition_(definition), table_(quote_name(definition.table)) {
    const std::string& table = definition.table;
    const auto lacks_rowid = names_from(database, sql_lacks_rowid, table);
    if (lacks_rowid.empty()) {
        refuse_table(database, table);
    }
    for (const std::string& column : split_at(definition.key, ',')) {
        key_.push_back(lower_case(trimmed(column)));
    }
    check_key(database, table, key_);
    position_ = lacks_rowid.front() == "1" ? quoted(names_from(database, sql_primary_key, table))
                                           : std::vector<std::string>{"_rowid_"};
    is_at_position_ = fmt::format(
        " FROM {} WHERE ({}) = ({})", table_, joined(position_), placeholders(position_.size())
    );
    database.watch_text(number_function, note_text);
    find_columns();
    key_ = quoted(key_);
}

void TableQuery::find_columns() {
    const auto& values = definition_.values;
    const auto time = values.find(values.contains("start_ts") ? "start_ts" : "end_ts");
    auto stored = time == values.end() ? std::vector<std::string>() : check(time->second);
    time_columns_ = static_cast<int>(stored.size());
    for (const auto& [column, expression] : values) {
        const auto columns = check(expression);
        const auto is_read = [&](const auto& name) { return std::ranges::contains(columns, name); };
        is_keyed_by_tap_ |=
            column == "tap_id" && !expression.contains('(') && std::ranges::all_of(key_, is_read);
        if (column.ends_with("_ts") && columns.empty()) {
            refuse_expression(expression, "it must take the time from a column");
        }
        if (const std::string text = lower_case(expression);
            column == "volume_ml" && (text.contains("printf(") || text.contains("format("))) {
            refuse_expression(expression, "printf() would read any text as a number");
        }
        for (const std::string& name : columns) {
            if (!std::ranges::contains(stored, name)) {
                stored.push_back(name);
            }
        }
        checked_values_[column] = with_checked_numbers(expression);
    }
    check(definition_.condition);
    stored_columns_ = static_cast<int>(stored.size());
    stored_ = fmt::format("NOT NOT ({})", with_checked_numbers(definition_.condition));
    for (const std::string& name : stored) {
        stored_ += ", " + quote_name(name);
    }
}

std::vector<std::string> TableQuery::check(const std::string& expression) {
    std::vector<std::string> columns;
    const auto allows = [&](const journal::SqlAction& action) {
        if (action.code != SQLITE_READ) {
            return true;
        }
        const std::string name = lower_case(action.second);
        if (!name.empty() && !std::ranges::contains(columns, name)) {
            columns.push_back(name);
        }
        return lower_case(action.first) == lower_case(definition_.table);
    };
    std::string fault = expression_fault(expression);
    if (fault.empty()) {
        const journal::Fence fence(database_, allows, 1);
        // WHERE takes no aggregate.
        const auto sql = fmt::format("SELECT 1 FROM {} WHERE ({})", table_, expression);
        fault = compile_fault(database_, sql);
    }
    if (!fault.empty()) {
        refuse_expression(expression, fault);
    }
    return columns;
}

Statement TableQuery::select(const std::string& rest) {
    return database_.cached(
        fmt::format("SELECT {}, {} FROM {} {}", joined(position_), joined(key_), table_, rest)
    );
}

Statement TableQuery::at(const Position& position, const std::string& result) {
    auto statement = database_.cached("SELECT " + result + is_at_position_);
    bind_position(statement, position);
    return statement;
}

// The values have a statement of their own, so that a row that fails doesn't hide the later ones.
std::optional<Row> TableQuery::next_row(Statement& statement) {
    if (!statement.step()) {
        return std::nullopt;
    }
    Row row;
    int column = 0;
    while (row.position.size() < position_.size()) {
        row.position.push_back(statement.value(column++));
    }
    std::vector<std::string> parts;
    for (; parts.size() < key_.size() && !statement.is_null(column); ++column) {
        parts.push_back(percent_escaped(text_of(statement.value(column)), ","));
    }
    row.key = parts.size() == key_.size() ? std::optional(joined(parts, ",")) : std::nullopt;
    std::vector<Value> stored;
    try {
        not_a_number.reset();
        auto values = at(row.position, stored_);
        row.is_complete = values.step() && values.integer(0) != 0;
        if (!row.is_complete && !not_a_number.value_or("").empty()) {
            row.is_complete = true;
            row.values["volume_ml"] = Text{*not_a_number};
        }
        bool has_time = false;
        for (column = 1; row.is_complete && column <= stored_columns_; ++column) {
            stored.push_back(values.value(column));
            has_time |= column <= time_columns_ && !values.is_null(column);
        }
        const auto time = std::span(stored).first(has_time ? std::size_t(time_columns_) : 0);
        row.print.stored_time = has_time ? hash_of(time) : 0;
    } catch (const Error& error) {
        if (!journal::is_sql_error(error)) {
            throw;
        }
        row.is_complete = true;
        row.values["volume_ml"] = Text{journal::reason_of(database_, error)};
    }
    row.print.stored = hash_of(stored);
    return row;
}

std::vector<Row> TableQuery::rows_after(
    const Position& position, std::int64_t limit, const Position& last
) {
    const std::string order = joined(position_);
    std::string condition = "1";
    Position bounds;
    for (const auto& [bound, comparison] : {std::pair(&position, ">"), std::pair(&last, "<=")}) {
        // A rebuild may have changed the kind of position.
        if (bound->size() == position_.size()) {
            condition +=
                fmt::format(" AND ({}) {} ({})", order, comparison, placeholders(bound->size()));
            bounds.insert(bounds.end(), bound->begin(), bound->end());
        }
    }
    bounds.emplace_back(limit);
    auto statement = select(fmt::format("WHERE {} ORDER BY {} LIMIT ?", condition, order));
    bind_position(statement, bounds);
    std::vector<Row> rows;
    while (auto row = next_row(statement)) {
        rows.push_back(std::move(*row));
    }
    return rows;
}

std::optional<Row> TableQuery::row_from_end(std::int64_t offset) {
    const std::string order = joined(position_, " DESC, ");
    return next_row(select("ORDER BY " + order + " DESC LIMIT 1 OFFSET ?").bind(1, offset));
}

std::optional<Row> TableQuery::row_at(const Position& position) {
    auto statement =
        select(fmt::format("WHERE ({}) = ({})", joined(position_), placeholders(position_.size())));
    bind_position(statement, position);
    return next_row(statement);
}

// The text of a key doesn't tell its storage class.
std::optional<Row> TableQuery::row_with_key(const std::string& key) {
    const auto parts = split_at(key, ',');
    if (parts.size() != key_.size()) {
        return std::nullopt;
    }
    auto statement = select("WHERE " + joined(key_, " IN (?, ?, ?) AND ") + " IN (?, ?, ?)");
    for (int place = 0; const std::string& part : parts) {
        const Text text{percent_decoded(part)};
        const auto integer = parse_integer(text.bytes);
        const auto real = read_number(text);
        statement.bind(++place, Value(text));
        statement.bind(++place, integer ? Value(*integer) : real ? Value(*real) : Value());
        statement.bind(++place, blob_of(text.bytes));
    }
    return next_row(statement);
}

Value TableQuery::value_at(const Position& position, const std::string& checked) {
    not_a_number.reset();
    try {
        auto statement = at(position, checked);
        const Value value = statement.step() ? statement.value(0) : Value();
        return not_a_number ? Value(Text{*not_a_number}) : value;
    } catch (const Error& error) {
        if (!journal::is_sql_error(error)) {
            throw;
        }
        return Text{journal::reason_of(database_, error)};
    }
}

void TableQuery::evaluate(Row& row) {
    if (row.print.pour != 0) {
        return;
    }
    for (const auto& [column, checked] : checked_values_) {
        row.values.try_emplace(column, value_at(row.position, checked));
    }
    add_evaluated(row.print, row.values);
}

bool TableQuery::meets(const Position& position, const std::string& condition) {
    if (!std::ranges::contains(checked_conditions_, condition)) {
        check(condition);
        checked_conditions_.push_back(condition);
    }
    return !position.empty() &&
           journal::first_integer(at(position, "NOT NOT (" + condition + ")")) != 0;
}

std::optional<NumberedKeys> TableQuery::numbered_keys() {
    auto top = database_.prepare(fmt::format("SELECT max({}) FROM {}", key_.front(), table_));
    if (key_.size() > 1 || !top.step() ||
        (!top.is_null(0) && !std::holds_alternative<std::int64_t>(top.value(0)))) {
        return std::nullopt;
    }
    NumberedKeys keys;
    if (journal::has_table(database_, "sqlite_sequence") &&
        quote_name(primary_key_of(database_, definition_.table)) == key_.front()) {
        keys.sequence = journal::first_integer(
            database_.prepare("SELECT seq FROM sqlite_sequence WHERE name = ?1 COLLATE NOCASE")
                .bind(1, definition_.table)
        );
    }
    keys.may_skip =
        keys.sequence > 0 && !names_from(database_, sql_unique_indexes, definition_.table).empty();
    keys.top = std::max(top.integer(0), keys.sequence);
    return keys;
}

std::int64_t TableQuery::count_keyless_rows() {
    return database_.integer(fmt::format(
        "SELECT count(*) FROM {} WHERE ({} IS NULL) AND ({})",
        table_,
        joined(key_, " IS NULL OR "),
        definition_.condition
    ));
}

std::int64_t TableQuery::count_keys_above(std::int64_t number) {
    const auto sql = fmt::format("SELECT count(*) FROM {} WHERE {} > ?1", table_, key_.front());
    return journal::first_integer(database_.prepare(sql).bind(1, number));
}

}  // namespace tapline::own_table
