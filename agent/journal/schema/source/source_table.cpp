#include "agent/journal/schema/source/source_table.hpp"

#include <map>

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/pours/identity.hpp"
#include "agent/journal/schema/source/manual_triggers.hpp"
#include "agent/journal/schema/source/source_check.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "agent/journal/schema/sql/fence.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/parse_integer.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view source_table = "_tapline_source";
constexpr std::string_view source_format = "1";
constexpr std::string_view value_prefix = "value ";
constexpr std::size_t max_named_keys = 5;

// The columns' names can't be mistaken for the program's in an expression.
constexpr std::string_view sql_create_source = R"sql(
CREATE TABLE IF NOT EXISTS _tapline_source (name TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS _tapline_source_row (
    _tapline_key TEXT PRIMARY KEY, _tapline_values TEXT, _tapline_is_absent INTEGER NOT NULL
) WITHOUT ROWID)sql";
constexpr std::string_view sql_source_triggers =
    "SELECT name, sql, tbl_name FROM sqlite_schema WHERE type = 'trigger' AND instr(name, ?1) = 1";
constexpr std::string_view sql_doubtful_keys = R"sql(
SELECT _tapline_key FROM _tapline_source_row WHERE _tapline_values IS NULL AND NOT _tapline_is_absent
ORDER BY length(_tapline_key), _tapline_key)sql";
constexpr std::string_view unpaid_advice =
    "Add --unpaid all, --unpaid none, or --unpaid with an SQL condition such as 'id > 120'.";

class Deadline {
  public:
    Deadline(Database& database, std::optional<std::chrono::milliseconds> limit)
        : database_(database) {
        if (limit) {
            database.set_deadline(std::chrono::steady_clock::now() + *limit);
        }
    }

    ~Deadline() { database_.set_deadline(std::nullopt); }

    Deadline(const Deadline&) = delete;
    Deadline& operator=(const Deadline&) = delete;

  private:
    Database& database_;
};

std::map<std::string, std::string> installed_triggers(Database& database) {
    std::map<std::string, std::string> triggers;
    auto row = database.prepare(sql_source_triggers);
    for (row.bind(1, source_trigger_prefix); row.step();) {
        triggers.emplace(row.text(0), row.text(1));
    }
    return triggers;
}

void drop_source_triggers(Database& database) {
    for (const auto& [name, sql] : installed_triggers(database)) {
        database.exec("DROP TRIGGER " + quote_name(name));
    }
}

std::vector<std::string> manual_triggers_on(Database& database, const std::string& table) {
    std::vector<std::string> names;
    for (const auto& [name, on_table] : find_manual_triggers(database)) {
        if (on_table == lower_case(table)) {
            names.push_back(name);
        }
    }
    return names;
}

bool is_connected(Database& database, const Source& source) {
    return installed_triggers(database) == SourceSql(source).triggers() &&
           has_table(database, source_rows_table) &&
           manual_triggers_on(database, source.table).empty();
}

/// Returns why the source no longer fits the tables, or "".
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

void store_source(Database& database, const Source& source) {
    std::map<std::string, std::string> entries{
        {"format", std::string(source_format)},
        {"table", source.table},
        {"key", source.key},
        {"condition", source.condition},
        {"id", source.id},
        {"stopped", source.is_stopped ? "1" : "0"},
        {"catch_ups", std::to_string(source.catch_ups)}};
    for (const auto& [column, expression] : source.values) {
        entries[std::string(value_prefix) + column] = expression;
    }
    database.exec("DELETE FROM _tapline_source");
    auto insert = database.prepare("INSERT INTO _tapline_source VALUES (?1, ?2)");
    for (const auto& [name, value] : entries) {
        insert.bind(1, name).bind(2, value).run();
    }
}

std::vector<std::string> doubtful_keys(Database& database) {
    return all_texts(database.prepare(sql_doubtful_keys));
}

/// Makes the triggers, and copies the rows that are certain to be new. `before` is the source that
/// has filled the list of rows.
ConnectReport catch_up(
    Database& database, ConnectRequest& request, const std::optional<Source>& before
) {
    Source& source = request.source;
    const bool is_same_table = before && has_table(database, source_rows_table) &&
                               lower_case(before->table) == lower_case(source.table) &&
                               lower_case(before->key) == lower_case(source.key);
    const bool has_seen_all = is_same_table && is_connected(database, *before);
    constexpr std::size_t id_digits = 16;
    std::string random = make_uuid();
    std::erase(random, '-');
    source.id = before ? before->id : random.substr(random.size() - id_digits);
    source.catch_ups = before ? before->catch_ups + 1 : 0;
    source.is_stopped = false;
    database.exec(sql_create_source);
    store_source(database, source);

    const SourceSql sql(source);
    ConnectReport report{0, manual_triggers_on(database, source.table)};
    database.exec(has_seen_all ? sql.refresh_values() : sql.compare_rows());
    // If known rows have changed, the keys may have too. A manual trigger may have copied any row.
    if (!is_same_table || before->is_stopped || before->condition != source.condition ||
        !report.replaced_triggers.empty() || !doubtful_keys(database).empty()) {
        database.exec(sql.doubt_unlisted_rows());
    }
    if (request.unpaid) {
        database.exec(sql.decide(*request.unpaid));
        database.exec(sql.forget_missing_rows());
    }
    report.copied = database.prepare(sql.copy_unlisted_rows()).run();
    database.exec(sql.list_unlisted_rows());

    for (const std::string& name : report.replaced_triggers) {
        database.exec("DROP TRIGGER " + quote_name(name));
    }
    forget_manual_triggers(database, source.table);
    drop_source_triggers(database);
    for (const auto& [name, text] : sql.triggers()) {
        database.exec(text);
    }
    test_stop_at("source.caught_up");
    return report;
}

[[noreturn]] void refuse_without_unpaid(const std::string& table, std::int64_t rows) {
    throw Error(
        ErrorKind::usage,
        "unpaid_unknown",
        fmt::format(
            "the table {} has {} that central may or may not need", table, counted(rows, "row")
        ),
        fmt::format("Nothing was changed. Say which are to be sent. {}", unpaid_advice)
    );
}

std::optional<Source> active_source(Database& database) {
    auto source = read_source(database);
    return source && !source->is_stopped ? source : std::nullopt;
}

/// If the program has dropped our tables, its writes fail until these are gone too.
ManualTriggers orphaned_triggers(Database& database) {
    ManualTriggers orphans;
    auto row = database.prepare(sql_source_triggers);
    for (row.bind(1, source_trigger_prefix); !has_table(database, source_table) && row.step();) {
        orphans.emplace(row.text(0), lower_case(row.text(2)));
    }
    return orphans;
}

/// Triggers that no longer compile would fail every write of the program.
void drop_broken_triggers(Database& database, const Source& source) {
    if (has_table(database, source.table) && trigger_error(database, source.table)) {
        Transaction transaction(database);
        drop_source_triggers(database);
        transaction.commit();
    }
}

std::optional<SourceProblem> problem_of(
    Database& database, const Source& source, const std::string& command
) {
    const std::string table = printable(source.table);
    if (const std::string misfit = misfit_of(database, source); !misfit.empty()) {
        return SourceProblem{
            fmt::format("the pours in the table {} may no longer be sent: {}", table, misfit),
            fmt::format(
                "The program has changed its tables. Connect it again with what has changed, such "
                "as --table NAME or --value volume_ml=EXPRESSION, and the missed rows are copied: "
                "{}",
                command
            )};
    }
    if (!is_connected(database, source)) {
        return SourceProblem{
            fmt::format("the table {} has lost its triggers, so its new pours aren't sent", table),
            fmt::format(
                "A running agent restores them within seconds. If it doesn't, stop the tap's "
                "program and run: {} --writer-stopped",
                command
            )};
    }
    if (const auto keys = doubtful_keys(database); !keys.empty()) {
        return SourceProblem{
            fmt::format(
                "{} of the table {} may or may not have been sent ({} {})",
                counted(keys.size(), "row"),
                table,
                printable(source.key),
                printable(first_few(keys, max_named_keys))
            ),
            fmt::format(
                "Say which of them are new pours, with all, none or an SQL condition: {} --unpaid "
                "CONDITION",
                command
            )};
    }
    if (const auto rows = database.integer(SourceSql(source).count_rows_without_key()); rows > 0) {
        return SourceProblem{
            fmt::format("the table {} has {} without a key", table, counted(rows, "unsent row")),
            fmt::format("Have the program fill {}, and they are sent.", printable(source.key))};
    }
    return std::nullopt;
}

}  // namespace

std::optional<Source> read_source(Database& database) {
    if (!has_table(database, source_table)) {
        return std::nullopt;
    }
    Source source;
    std::map<std::string, std::string> entries;
    for (auto row = database.prepare("SELECT name, value FROM _tapline_source"); row.step();) {
        const std::string name = row.text(0);
        std::string_view column = name;
        auto& into = take_prefix(column, value_prefix) ? source.values : entries;
        into.emplace(column, row.text(1));
    }
    if (entries.contains("format") && entries["format"] != source_format) {
        throw Error(
            ErrorKind::refused,
            "newer_source",
            "a newer agent has connected the program's table",
            "Upgrade tapline-agent."
        );
    }
    source.table = entries["table"];
    source.key = entries["key"];
    source.condition = entries["condition"];
    source.id = entries["id"];
    source.is_stopped = entries["stopped"] == "1";
    source.catch_ups = parse_integer(entries["catch_ups"]).value_or(0);
    return source;
}

void check_request(Database& database, const ConnectRequest& request) {
    const Source& source = request.source;
    check_source(database, source);
    if (request.unpaid) {
        check_expression(database, source.table, *request.unpaid);
    } else if (!has_table(database, source_table)) {
        if (const auto rows = database.integer(SourceSql(source).count_complete_rows()); rows > 0) {
            refuse_without_unpaid(source.table, rows);
        }
    }
}

ConnectReport connect_source(Database& database, ConnectRequest request) {
    // If a power cut undid this, another id would send the same pours again.
    database.exec("PRAGMA synchronous=FULL");
    try {
        Transaction transaction(database);
        const Deadline deadline(database, request.time_limit);
        check_request(database, request);
        ConnectReport report = catch_up(database, request, read_source(database));
        if (const auto keys = doubtful_keys(database); !keys.empty()) {
            refuse_without_unpaid(request.source.table, std::ssize(keys));
        }
        transaction.commit();
        return report;
    } catch (const Error& error) {
        if (error.code() != "deadline") {
            throw;
        }
        throw Error(
            ErrorKind::storage_busy,
            "table_too_large",
            "reading the table would make the tap's program wait too long",
            "Nothing was changed. Stop that program, and add --writer-stopped."
        );
    }
}

void disconnect_source(Database& database, const std::string& table) {
    Transaction transaction(database);
    auto source = read_source(database);
    if (source && (table.empty() || lower_case(table) == lower_case(source->table))) {
        drop_source_triggers(database);
        source->is_stopped = true;
        store_source(database, *source);
    }
    forget_manual_triggers(database, table);
    transaction.commit();
}

std::int64_t restore_source(Database& database, std::chrono::milliseconds time_limit) {
    const std::string file = database.file().string();
    try {
        remember_manual_triggers(database, find_manual_triggers(database));
        if (const auto orphans = orphaned_triggers(database); !orphans.empty()) {
            remember_manual_triggers(database, orphans);
            drop_source_triggers(database);
        }
        const auto source = active_source(database);
        if (source && !misfit_of(database, *source).empty()) {
            drop_broken_triggers(database, *source);
            return 0;
        }
        if (!source || is_connected(database, *source)) {
            return 0;
        }
        Transaction transaction(database, Manners::readers_first);
        const Deadline deadline(database, time_limit);
        // The program or a person may have changed either of them since the look above.
        const auto current = active_source(database);
        if (!current || !misfit_of(database, *current).empty()) {
            return 0;
        }
        ConnectRequest request{*current};
        const std::int64_t copied = catch_up(database, request, current).copied;
        transaction.commit();
        spdlog::info(
            "{}: the table {} is connected again; {} copied",
            file,
            printable(current->table),
            counted(copied, "missed row was", "missed rows were")
        );
        return copied;
    } catch (const Error& error) {
        if (!is_sql_error(error) && error.code() != "deadline" && error.code() != "newer_source") {
            throw;
        }
        spdlog::warn("{}: the program's table can't be connected: {}", file, error.what());
        return 0;
    }
}

void repair_source_list(Database& database, bool is_list_incomplete) {
    if (const auto source = read_source(database)) {
        check_source(database, *source);
        const SourceSql sql(*source);
        database.exec(sql.forget_missing_rows());
        if (is_list_incomplete) {
            database.exec(sql.doubt_unlisted_rows());
        }
    }
}

std::optional<SourceProblem> source_problem(Database& database) {
    const std::string command =
        "sudo tapline-agent journal connect " + in_shell_quotes(database.file().string());
    ManualTriggers lost = lost_manual_triggers(database);
    lost.merge(orphaned_triggers(database));
    if (!lost.empty()) {
        const auto& [name, table] = *lost.begin();
        return SourceProblem{
            fmt::format(
                "the table {} has lost its trigger {}, so its new pours aren't sent",
                printable(table),
                printable(name)
            ),
            fmt::format(
                "If that was intended, run `{0} --table {1} --undo`. Otherwise let the agent copy "
                "its rows (docs/reference/own-table.md), and name those since the last sent one as "
                "unpaid: {0} --table {1} --value tap_id=EXPRESSION --value volume_ml=EXPRESSION "
                "--unpaid CONDITION",
                command,
                in_shell_quotes(table)
            )};
    }
    try {
        const auto source = active_source(database);
        return source ? problem_of(database, *source, command) : std::nullopt;
    } catch (const Error& error) {
        if (error.code() != "newer_source") {
            throw;
        }
        return SourceProblem{error.what(), error.hint()};
    }
}

}  // namespace tapline::journal
