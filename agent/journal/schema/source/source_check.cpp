#include "agent/journal/schema/source/source_check.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <sqlite3.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/schema/known_shapes.hpp"
#include "agent/journal/schema/sql/fence.hpp"
#include "agent/journal/schema/sql/shape.hpp"
#include "common/log.hpp"
#include "common/revision/tokens.hpp"
#include "common/revision/user_revisions.hpp"
#include "common/strings.hpp"

namespace tapline::journal {

namespace {

/// Every SQLite has these, and no value makes one of them fail.
constexpr std::array<std::string_view, 22> safe_functions{
    "coalesce", "date",   "datetime", "hex",  "ifnull", "instr",   "julianday", "length",
    "lower",    "ltrim",  "max",      "min",  "nullif", "replace", "round",     "rtrim",
    "strftime", "substr", "time",     "trim", "typeof", "upper"};
constexpr std::array<std::string_view, 7> reserved_columns{
    "seq", "client_tx_id", "status", "attempts", "data", "recorded_at", "legacy_status"};

constexpr std::string_view sql_is_own_table = R"sql(
SELECT count(*) FROM pragma_table_list(?1) WHERE type = 'table' AND schema = 'main' AND lower(name) <> 'pours'
    AND lower(name) NOT GLOB 'tapline_*' AND lower(name) NOT GLOB '_tapline*' AND name NOT GLOB 'sqlite_*')sql";
constexpr std::string_view sql_referring_columns =
    "SELECT lower(k.\"from\") FROM pragma_foreign_key_list('pours') AS k";
constexpr std::string_view sql_is_unique = R"sql(
SELECT count(*) FROM pragma_index_list(?1) AS i WHERE i."unique" AND NOT i.partial
    AND (SELECT count(*) = 1 AND min(name) = ?2 COLLATE NOCASE FROM pragma_index_info(i.name)))sql";

bool has_any_column(Database& database, std::string_view table, std::string_view name) {
    const auto columns = read_column_info(database, table);
    return std::ranges::count(columns, lower_case(name), &ColumnInfo::name) > 0;
}

/// The text goes into a trigger, so it must not end a statement or hide what follows it.
std::string fault_of_tokens(Database& database, const std::string& table, const std::string& text) {
    using revision::TokenKind;
    if (text.size() > max_expression_bytes) {
        return fmt::format("it has more than {} bytes", max_expression_bytes);
    }
    int depth = 0;
    for (const auto& token : revision::tokenize(text, revision::Dialect::sqlite)) {
        depth += token.text == "(" ? 1 : token.text == ")" ? -1 : 0;
        if (depth < 0 || !token.terminated || token.kind == TokenKind::semicolon ||
            token.kind == TokenKind::parameter ||
            (token.is_trivia() && token.kind != TokenKind::whitespace)) {
            return "it must be one expression, without comments or parameters";
        }
        if (revision::is_word(token, "SELECT")) {
            return "a trigger that reads another table would make that table's migrations fail";
        }
        // SQLite would take an unknown name in double quotes for a text.
        if (token.text.starts_with('"') &&
            !has_any_column(database, table, trimmed(token.text, "\""))) {
            return fmt::format("no such column: {}", token.text);
        }
    }
    return {};
}

std::string fault_of_query(Database& database, const std::string& table, const std::string& text) {
    const auto allows = [&table](const SqlAction& action) {
        return action.code == SQLITE_SELECT ||
               (action.code == SQLITE_READ && lower_case(action.first) == lower_case(table)) ||
               (action.code == SQLITE_FUNCTION &&
                std::ranges::contains(safe_functions, lower_case(action.second)));
    };
    const Fence fence(database, allows, 1);
    try {
        // WHERE takes no aggregate.
        static_cast<void>(
            database.prepare(fmt::format("SELECT 1 FROM {} WHERE ({})", quote_name(table), text))
        );
    } catch (const Error& error) {
        if (!fence.refused().empty()) {
            return fmt::format("the {} could make the program's write fail", fence.refused());
        }
        if (!is_sql_error(error)) {
            throw;
        }
        return reason_of(database, error);
    }
    return {};
}

void check_key(Database& database, const Source& source) {
    const auto is_unique = [&] {
        return first_integer(
            database.prepare(sql_is_unique).bind(1, source.table).bind(2, source.key)
        );
    };
    if (source.key.empty() ||
        (lower_case(source.key) != primary_key_of(database, source.table) && is_unique() == 0)) {
        throw Error(
            ErrorKind::usage,
            "unstable_key",
            source.key.empty()
                ? fmt::format("the table {} has no primary key of one column", source.table)
                : fmt::format("{}.{} isn't a unique column", source.table, printable(source.key)),
            "Name a unique column that never changes with --key, or have the program's developer "
            "add one, such as id INTEGER PRIMARY KEY. A bare rowid changes in a rebuild."
        );
    }
}

void check_value_names(Database& database, const Source& source) {
    const auto refuse = [](const std::string& what) {
        throw Error(
            ErrorKind::usage,
            "bad_value",
            what,
            "Give --value COLUMN=EXPRESSION for tap_id and volume_ml, and if you have them, for "
            "card_uid, start_ts, end_ts, duration_ms, price_cents and the columns that your "
            "revisions have added."
        );
    };
    const auto built_in = expected_pours(std::string(revision::user_base_revision)).columns;
    for (const auto& [column, expression] : source.values) {
        if (std::ranges::contains(reserved_columns, column) ||
            !(built_in.contains(column) || has_any_column(database, "pours", column))) {
            refuse(fmt::format("pours has no column {} to fill", printable(column)));
        }
    }
    if (const std::string column = filled_foreign_key(database, source); !column.empty()) {
        refuse(fmt::format("the foreign key of pours.{} could fail the program's write", column));
    }
    for (const std::string column : {"tap_id", "volume_ml"}) {
        if (!source.values.contains(column)) {
            refuse("no expression is given for " + column);
        }
    }
}

}  // namespace

std::string filled_foreign_key(Database& database, const Source& source) {
    for (const std::string& column : all_texts(database.prepare(sql_referring_columns))) {
        if (source.values.contains(column)) {
            return column;
        }
    }
    return {};
}

std::string primary_key_of(Database& database, const std::string& table) {
    auto columns = read_column_info(database, table);
    std::erase_if(columns, [](const ColumnInfo& column) { return column.key_position == 0; });
    return columns.size() == 1 ? columns.front().name : "";
}

void check_expression(Database& database, const std::string& table, const std::string& expression) {
    std::string fault = fault_of_tokens(database, table, expression);
    fault = fault.empty() ? fault_of_query(database, table, expression) : fault;
    if (!fault.empty()) {
        throw Error(
            ErrorKind::usage,
            "bad_expression",
            fmt::format("`{}` can't be used: {}", printable(expression, 100), printable(fault)),
            fmt::format(
                "Use the columns of {}, operators except LIKE and ->, CASE, CAST, and these "
                "functions: {}.",
                table,
                joined(safe_functions)
            )
        );
    }
}

void check_source(Database& database, const Source& source) {
    if (first_integer(database.prepare(sql_is_own_table).bind(1, source.table)) == 0) {
        throw Error(
            ErrorKind::usage,
            "no_such_table",
            fmt::format("the program has no ordinary table {}", printable(source.table)),
            "Name the table into which it writes its pours. Start it once if it hasn't made that "
            "yet."
        );
    }
    check_key(database, source);
    check_value_names(database, source);
    check_expression(database, source.table, source.condition);
    for (const auto& [column, expression] : source.values) {
        check_expression(database, source.table, expression);
    }
}

std::string misfit_of(Database& database, const Source& source) {
    try {
        check_source(database, source);
    } catch (const Error& error) {
        if (error.kind() != ErrorKind::usage) {
            throw;
        }
        return error.what();
    }
    return {};
}

}  // namespace tapline::journal
