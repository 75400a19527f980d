#include "agent/journal/schema/source/source_table.hpp"

#include <fmt/format.h>

#include "agent/journal/file/first_column.hpp"
#include "agent/journal/schema/source/manual_triggers.hpp"
#include "agent/journal/schema/source/source_catch_up.hpp"
#include "agent/journal/schema/source/source_check.hpp"
#include "agent/journal/schema/source/source_ledger.hpp"
#include "agent/journal/schema/sql/extras.hpp"
#include "agent/journal/schema/sql/fence.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::journal {

namespace {

constexpr std::int64_t any_pages = 1'000'000'000;

constexpr std::string_view sql_source_triggers =
    "SELECT name, lower(tbl_name) FROM sqlite_schema WHERE type = 'trigger' AND instr(name, ?1) = "
    "1 "
    "AND tbl_name <> '_tapline_source_pour'";
constexpr std::string_view sql_doubtful_keys = R"sql(
SELECT _tapline_key, count(*) OVER () FROM _tapline_source_row WHERE _tapline_values IS NULL
ORDER BY length(_tapline_key), _tapline_key LIMIT ?1)sql";
constexpr std::string_view sql_changed_keys = R"sql(
SELECT _tapline_key, count(*) OVER () FROM _tapline_source_row WHERE _tapline_is_absent = 3
ORDER BY length(_tapline_key), _tapline_key LIMIT ?1)sql";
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

struct NamedRows {
    std::int64_t count = 0;
    std::string first_keys;
};

NamedRows find_rows(Database& database, std::string_view sql) {
    NamedRows rows;
    std::vector<std::string> keys;
    auto row = database.prepare(sql);
    for (row.bind(1, std::int64_t{max_named_keys}); row.step();) {
        keys.push_back(printable(row.text(0)));
        rows.count = row.integer(1);
    }
    rows.first_keys = joined(keys) + (rows.count > std::ssize(keys) ? " and more" : "");
    return rows;
}

[[noreturn]] void refuse_doubtful_rows(const ConnectRequest& request, const NamedRows& rows) {
    const std::string which = fmt::format(
        "the table {} has {} ({} {})",
        request.source.table,
        counted(rows.count, "row"),
        request.source.key,
        rows.first_keys
    );
    if (request.unpaid) {
        throw Error(
            ErrorKind::data,
            "constraint",
            which + " that a constraint on pours refuses",
            "Nothing was changed. Correct those rows or their --value, or don't name them with "
            "--unpaid."
        );
    }
    throw Error(
        ErrorKind::usage,
        "unpaid_unknown",
        which + " that central may or may not need",
        fmt::format("Nothing was changed. Say which are to be sent. {}", unpaid_advice)
    );
}

std::optional<Source> active_source(Database& database) {
    auto source = read_source(database);
    return source && !source->is_stopped ? source : std::nullopt;
}

/// Those on the program's table.
ManualTriggers source_triggers(Database& database) {
    ManualTriggers triggers;
    auto row = database.prepare(sql_source_triggers);
    for (row.bind(1, source_trigger_prefix); row.step();) {
        triggers.emplace(row.text(0), row.text(1));
    }
    return triggers;
}

/// The program's own triggers may not compile here either, so that alone proves nothing.
bool are_triggers_unusable(Database& database, const std::string& table) {
    const auto source = read_stored_source(database);
    if (!source || !has_table(database, source_rows_table) || !has_table(database, "pours") ||
        !filled_foreign_key(database, *source).empty()) {
        return true;
    }
    const std::string relay(source_relay_table);
    const bool needs_relay = source_triggers(database).contains("_tapline_source_on_reuse");
    return (needs_relay && trigger_error(database, relay)) ||
           (trigger_error(database, table) && !misfit_of(database, *source).empty());
}

/// Pours are sent without the ledger too.
void update_ledger_or_warn(Database& database) {
    if (const std::string failure = update_ledger(database); !failure.empty()) {
        spdlog::warn("the connection can't be saved beside its file: {}", printable(failure));
    }
}

std::optional<SourceProblem> problem_of_rows(
    Database& database, const Source& source, const std::string& command
) {
    const std::string table = printable(source.table);
    if (const auto rows = find_rows(database, sql_doubtful_keys); rows.count > 0) {
        return SourceProblem{
            fmt::format(
                "{} of the table {} may or may not have been sent ({} {})",
                counted(rows.count, "row"),
                table,
                printable(source.key),
                rows.first_keys
            ),
            fmt::format(
                "If the program completes its rows later, add --when. A row that it has deleted "
                "since can't be sent any more. Say which of them are new "
                "pours, with none, an SQL condition, or all, which leaves out those that resemble "
                "a sent pour: {} --unpaid CONDITION",
                command
            )};
    }
    if (const auto rows = database.integer(fmt::format(
            "SELECT count(*) FROM {} WHERE key IS NULL", SourceSql(source).complete_rows()
        ));
        rows > 0) {
        return SourceProblem{
            fmt::format("the table {} has {} without a key", table, counted(rows, "unsent row")),
            fmt::format("Have the program fill {}, and they are sent.", printable(source.key))};
    }
    if (const auto rows = find_rows(database, sql_changed_keys); rows.count > 0) {
        return SourceProblem{
            fmt::format(
                "{} of the table {} changed after being sent ({} {}), and central has the first "
                "values",
                counted(rows.count, "row"),
                table,
                printable(source.key),
                rows.first_keys
            ),
            fmt::format(
                "Correct those pours at central, with `pours amend`. If the program completes its "
                "rows later, add --when here. This ends the warning: {}",
                command
            ),
            "source_changed"};
    }
    return std::nullopt;
}

std::optional<SourceProblem> problem_of(
    Database& database, const Source& source, const std::string& command
) {
    const std::string table = printable(source.table);
    if (const std::string misfit = misfit_of(database, source); !misfit.empty()) {
        return SourceProblem{
            fmt::format("the pours in the table {} may no longer be sent: {}", table, misfit),
            fmt::format(
                "If pours has lost a column that your revisions add, run `journal upgrade --dir "
                "DIR`. "
                "If the program has changed its tables, connect it again with what has changed, "
                "such "
                "as --table NAME or --value volume_ml=EXPRESSION, and the missed rows are copied: "
                "{}",
                command
            )};
    }
    if (!is_connected(database, source)) {
        return SourceProblem{
            fmt::format(
                "the table {} has lost its triggers, or has older ones, so its new pours may not "
                "be sent",
                table
            ),
            fmt::format(
                "A running agent restores them within seconds. If it doesn't, stop the tap's "
                "program and run: {} --writer-stopped",
                command
            )};
    }
    return problem_of_rows(database, source, command);
}

}  // namespace

std::optional<Source> read_source(Database& database) {
    auto own = read_stored_source(database);
    auto saved = SourceLedger(database.file()).source();
    if (!saved || (own && own->catch_ups >= saved->catch_ups)) {
        return own;
    }
    return saved;
}

void check_request(Database& database, const ConnectRequest& request) {
    check_source(database, request.source);
    for (const auto& condition : {request.unpaid, request.resend}) {
        if (condition) {
            check_expression(database, request.source.table, *condition);
        }
    }
}

ConnectReport connect_source(Database& database, ConnectRequest request) {
    // If a power cut undid this, another id would send the same pours again.
    database.exec("PRAGMA synchronous=FULL");
    update_ledger_or_warn(database);
    ConnectReport report;
    try {
        Transaction transaction(database);
        const Deadline deadline(database, request.time_limit);
        check_request(database, request);
        report = catch_up(database, request, read_source(database));
        if (const auto rows = find_rows(database, sql_doubtful_keys); rows.count > 0) {
            refuse_doubtful_rows(request, rows);
        }
        transaction.commit();
    } catch (const Error& error) {
        if (error.code() == "sqlite") {
            throw Error(
                ErrorKind::usage,
                "bad_expression",
                "SQLite refuses the expressions in a trigger: " + reason_of(database, error),
                "Nothing was changed. Use simpler expressions."
            );
        }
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
    update_ledger_or_warn(database);
    return report;
}

void disconnect_source(Database& database, const std::string& table) {
    update_ledger_or_warn(database);
    Transaction transaction(database);
    auto source = read_source(database);
    if (source && (table.empty() || lower_case(table) == lower_case(source->table))) {
        drop_source_triggers(database);
        database.exec(sql_drop_relay);
        source->is_stopped = true;
        ++source->catch_ups;
        store_source(database, *source);
    }
    forget_manual_triggers(database, table);
    transaction.commit();
    update_ledger_or_warn(database);
}

void drop_unusable_triggers(Database& database) {
    const ManualTriggers triggers = source_triggers(database);
    if (triggers.empty() || !are_triggers_unusable(database, triggers.begin()->second)) {
        return;
    }
    // Nothing else would tell of the table any more.
    if (!read_source(database)) {
        remember_manual_triggers(database, triggers);
    }
    Transaction transaction(database);
    drop_source_triggers(database);
    transaction.commit();
}

std::int64_t restore_source(Database& database, std::chrono::milliseconds time_limit) {
    const std::string file = database.file().string();
    try {
        remember_manual_triggers(database, find_manual_triggers(database));
        drop_unusable_triggers(database);
        const auto source = read_source(database);
        if (!source) {
            return 0;
        }
        update_ledger_or_warn(database);
        // A restore may bring back the triggers of a table that was disconnected since.
        if (source->is_stopped && !source_triggers(database).empty()) {
            disconnect_source(database, "");
        }
        if (source->is_stopped || !misfit_of(database, *source).empty() ||
            is_connected(database, *source)) {
            return 0;
        }
        Transaction transaction(database, Manners::readers_first);
        const Deadline deadline(database, time_limit);
        // The program or a person may have changed either of them since the look above.
        const auto current = active_source(database);
        if (!current || !misfit_of(database, *current).empty()) {
            return 0;
        }
        // A huge value would exhaust the unit's memory, so it is left to the command.
        const Fence fence(
            database, [](const SqlAction&) { return true; }, any_pages
        );
        const std::int64_t copied =
            catch_up(database, {.source = *current, .accepts_changes = false}, current).copied;
        transaction.commit();
        spdlog::info(
            "{}: the table {} is connected again; {} copied",
            file,
            printable(current->table),
            counted(copied, "missed row was", "missed rows were")
        );
        return copied;
    } catch (const Error& error) {
        if (!is_sql_error(error) && error.kind() != ErrorKind::usage &&
            error.code() != "deadline" && error.code() != "newer_source") {
            throw;
        }
        spdlog::warn("{}: the program's table can't be connected: {}", file, error.what());
        return 0;
    }
}

void repair_source_list(Database& database, bool is_list_incomplete) {
    if (const auto source = read_stored_source(database)) {
        check_source(database, *source);
        const SourceSql sql(*source);
        database.exec(sql.mark_missing_rows());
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
    if (!has_table(database, "_tapline_source") && !SourceLedger(database.file()).source()) {
        lost.merge(source_triggers(database));
    }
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
