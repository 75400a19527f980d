#include "agent/journal/revisions/column_values.hpp"

#include <algorithm>
#include <optional>
#include <vector>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/revisions/sandbox.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "agent/journal/schema/sql/shape.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/log.hpp"
#include "common/test_pour.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view sql_create_notes =
    "CREATE TABLE IF NOT EXISTS _tapline_user_column (name TEXT PRIMARY KEY, adopted_by TEXT, "
    "unused_through INTEGER, filled_through INTEGER, definition TEXT)";
constexpr std::string_view sql_read_note =
    "SELECT adopted_by, unused_through, filled_through, definition FROM _tapline_user_column WHERE "
    "name = ?1";
constexpr std::string_view sql_write_note =
    "INSERT INTO _tapline_user_column (name, {0}) VALUES (?1, ?2) "
    "ON CONFLICT (name) DO UPDATE SET {0} = ?2";
constexpr std::string_view sql_recent_values =
    "SELECT {} FROM pours WHERE seq > ?1 AND card_uid IS NOT ?2 ORDER BY seq DESC LIMIT {}";
constexpr std::string_view sql_watch_overwrites =
    "CREATE TEMP TABLE tapline_overwritten AS SELECT NULL AS name, 0 AS seq; "
    "CREATE TEMP TRIGGER {} BEFORE UPDATE ON main.pours BEGIN {} END";
constexpr std::string_view sql_record_overwrite =
    "UPDATE tapline_overwritten SET name = {0}, seq = OLD.seq "
    "WHERE OLD.seq >= {1} AND {2} AND NEW.{3} IS NOT OLD.{3} COLLATE BINARY;";
constexpr std::string_view sql_end_watch =
    "DROP TRIGGER IF EXISTS temp.{}; DROP TABLE IF EXISTS temp.tapline_overwritten";

struct ColumnNote {
    std::string adopted_by;
    Seq unused_through = 0;  ///< pours up to here say nothing about the tap's INSERT
    Seq filled_through = 0;  ///< values up to here are acknowledged, or computed by a revision
    std::string definition;
};

ColumnNote read_column_note(Database& database, const std::string& column) {
    if (!has_table(database, "_tapline_user_column")) {
        return {};
    }
    auto row = database.prepare(sql_read_note);
    row.bind(1, column);
    return row.step() ? ColumnNote{row.text(0), row.integer(1), row.integer(2), row.text(3)}
                      : ColumnNote{};
}

void write_column_note(
    Database& database, const std::string& column, std::string_view field, const Value& value
) {
    database.prepare(fmt::format(sql_write_note, field)).bind(1, column).bind(2, value).run();
}

Seq newest_seq(Database& database) {
    return database.integer("SELECT max(seq) FROM pours");
}

/// The condition that a row's value is neither NULL nor the default.
std::string is_written(Database& database, std::string_view row, const std::string& column) {
    return fmt::format(
        "({0}.{1} IS NOT NULL AND {0}.{1} IS NOT {2} COLLATE BINARY)",
        row,
        quote_name(column),
        default_of(database, column)
    );
}

/// 0 if there is none.
Seq first_unsent_value(
    Database& database, const std::string& column, Seq acked, const std::string& condition
) {
    const Seq after = std::max(acked, read_column_note(database, column).filled_through);
    return first_integer(database
                             .prepare(fmt::format(
                                 "SELECT seq FROM pours WHERE seq > ?1 AND {} ORDER BY seq LIMIT 1",
                                 condition
                             ))
                             .bind(1, after));
}

/// A tap may name a column and often bind NULL. It has stopped only once its pours have gone
/// without a value `min_pours` times, and for more than twice as long as ever before.
bool is_still_written(const std::vector<std::int64_t>& newest_first, int min_pours) {
    std::optional<int> since_last;
    int longest_gap = 0;
    int gap = 0;
    for (const auto written : newest_first) {
        if (written == 0) {
            ++gap;
            continue;
        }
        if (since_last) {
            longest_gap = std::max(longest_gap, gap);
        } else {
            since_last = gap;
        }
        gap = 0;
    }
    return since_last && (*since_last < min_pours || *since_last <= 2 * longest_gap);
}

[[noreturn]] void refuse_unacknowledged(const std::string& column, Seq seq, std::string_view fate) {
    throw Error(
        ErrorKind::refused,
        "unacknowledged_values",
        fmt::format(
            "pour {} is unacknowledged, and its value of {} would be {}",
            seq,
            printable(column),
            fate
        ),
        "Let the agent send the waiting pours to central first. A rollout then continues by itself."
    );
}

}  // namespace

ColumnNames user_columns(Database& database) {
    ColumnNames names;
    for (const auto& column : read_column_info(database, "pours")) {
        if (column.kind == ColumnInfo::Kind::ordinary && !is_builtin_column(column.name)) {
            names.insert(column.name);
        }
    }
    return names;
}

ColumnNames columns_in_use(Database& database, int min_pours) {
    ColumnNames used;
    for (const auto& column : user_columns(database)) {
        auto recent = database.prepare(
            fmt::format(sql_recent_values, is_written(database, "pours", column), recent_pours)
        );
        recent.bind(1, read_column_note(database, column).unused_through).bind(2, test_card_uid);
        if (is_still_written(all_integers(recent), min_pours)) {
            used.insert(column);
        }
    }
    return used;
}

std::string default_of(Database& database, const std::string& column) {
    const auto sql = first_text(
        database.prepare("SELECT dflt_value FROM pragma_table_info('pours') WHERE lower(name) = ?1")
            .bind(1, column)
    );
    if (sql.empty()) {
        return "NULL";
    }
    // SQLite takes the bare word in `DEFAULT pint` for a string.
    const auto expression = fmt::format("({}\n)", sql);
    return compile_error(database, "SELECT " + expression) ? quote_text(sql) : expression;
}

void require_acknowledged(
    Database& database, const std::string& column, Seq acked, bool with_default
) {
    const auto condition = with_default ? fmt::format("pours.{} IS NOT NULL", quote_name(column))
                                        : is_written(database, "pours", column);
    if (const Seq seq = first_unsent_value(database, column, acked, condition)) {
        refuse_unacknowledged(column, seq, "lost");
    }
}

std::string adopted_by(Database& database, const std::string& column) {
    return read_column_note(database, column).adopted_by;
}

bool is_revision_column(Database& database, const std::string& column) {
    return !read_column_note(database, column).definition.empty();
}

bool has_written_value(Database& database, const std::string& column) {
    return first_unsent_value(database, column, 0, is_written(database, "pours", column)) != 0;
}

void create_column_notes(Database& database) {
    database.exec(sql_create_notes);
}

void note_adopted(Database& database, const std::string& column, const std::string& revision) {
    write_column_note(database, column, "adopted_by", Text{revision});
}

void note_added(Database& database, const std::string& column) {
    database.prepare("DELETE FROM _tapline_user_column WHERE name = ?1").bind(1, column).run();
}

void note_definition(Database& database, const std::string& column, const std::string& definition) {
    write_column_note(database, column, "definition", Text{definition});
}

void note_renamed(Database& database, const std::string& column, const std::string& new_name) {
    const auto note = read_column_note(database, column);
    note_added(database, new_name);
    note_adopted(database, new_name, note.adopted_by);
    write_column_note(database, new_name, "filled_through", note.filled_through);
}

void note_unused(Database& database, const ColumnNames& used_before) {
    for (const auto& column : columns_in_use(database)) {
        if (!used_before.contains(column)) {
            write_column_note(database, column, "unused_through", newest_seq(database));
        }
    }
}

void guard_update(
    Database& database, const ColumnNames& columns, Seq acked, const std::function<void()>& update
) {
    std::string checks;
    for (const auto& column : columns) {
        const Seq first =
            first_unsent_value(database, column, acked, is_written(database, "pours", column));
        write_column_note(
            database, column, "filled_through", first == 0 ? newest_seq(database) : first - 1
        );
        if (first != 0) {
            checks += fmt::format(
                sql_record_overwrite,
                quote_text(column),
                first,
                is_written(database, "OLD", column),
                quote_name(column)
            );
        }
    }
    if (checks.empty()) {
        update();
        return;
    }
    const auto end_watch = fmt::format(sql_end_watch, overwrite_trigger);
    database.exec(fmt::format(sql_watch_overwrites, overwrite_trigger, checks));
    try {
        update();
    } catch (const Error& error) {
        if (is_sql_error(error)) {
            database.exec(end_watch);  // an undo goes on in the same transaction
        }
        throw;
    }
    if (const Seq seq = database.integer("SELECT seq FROM temp.tapline_overwritten")) {
        refuse_unacknowledged(
            database.text("SELECT name FROM temp.tapline_overwritten"), seq, "changed"
        );
    }
    database.exec(end_watch);
}

}  // namespace tapline::journal
