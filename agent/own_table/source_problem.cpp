#include "agent/own_table/source_problem.hpp"

#include <fmt/format.h>

#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/file/schema_queries.hpp"
#include "agent/journal/schema/repair/manual_triggers.hpp"
#include "agent/own_table/connect.hpp"
#include "agent/own_table/location.hpp"
#include "agent/own_table/snapshot.hpp"
#include "agent/own_table/source.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/system/shell.hpp"

namespace tapline::own_table {

namespace {

constexpr const char* warning_code = "source_changed";
constexpr std::int64_t telling_lone_rows = 3;
constexpr std::size_t max_cause_bytes = 1'000;
// Every shape of a tap's journal has one of these two columns.
constexpr std::string_view sql_is_programs_file = R"sql(
SELECT count(*) > 0 AND sum(name = 'tapline_journal') = 0
    AND NOT EXISTS (SELECT 1 FROM pragma_table_info('pours') WHERE name IN ('client_tx_id', 'data'))
FROM sqlite_schema)sql";

SourceProblem problem_of_triggers(
    journal::Database& journal, const std::string& table, const std::string& command
) {
    const std::string advice = fmt::format(
        "Stop the agent, run `{}`, and start the agent again. That moves the journal out of the "
        "file, or says why it can't.",
        command
    );
    if (!journal::has_object(journal, "_tapline_source_on_insert")) {
        return {
            fmt::format("the table {} has lost its triggers, so its pours aren't sent", table),
            advice};
    }
    return {
        fmt::format("the table {} is still copied by triggers, which nothing repairs", table),
        advice,
        warning_code};
}

std::optional<SourceProblem> problem_of_reading(
    journal::Database& journal, const Source& source, const std::string& command
) {
    const std::string table = printable(source.table);
    if (!source.question.empty()) {
        return SourceProblem{
            fmt::format("nothing of the table {} is sent, because {}", table, source.question),
            fmt::format(
                "Say which of its rows are new pours, with none, an SQL condition, or all, which "
                "leaves out those that resemble a sent pour: {} --unpaid CONDITION",
                command
            )};
    }
    if (!source.failure.empty()) {
        return SourceProblem{
            fmt::format(
                "the pours in the table {} aren't sent: {}",
                table,
                printable(source.failure, max_cause_bytes)
            ),
            printable(source.failure_hint, max_cause_bytes)};
    }
    if (!source.missed_keys.empty()) {
        return SourceProblem{
            fmt::format(
                "pours may be lost: the table {} has given {} to rows that the agent never saw",
                table,
                source.missed_keys
            ),
            fmt::format(
                "Have the program keep its rows for some days, so that the agent reads them even "
                "after it was stopped. Then clear this problem: {}",
                command
            )};
    }
    if (source.keyless_rows > 0) {
        return SourceProblem{
            fmt::format(
                "the table {} has {} without a key",
                table,
                counted(source.keyless_rows, "unsent row")
            ),
            fmt::format("Have the program fill {}, and they are sent.", printable(source.key))};
    }
    if (source.lone_rows >= telling_lone_rows) {
        return SourceProblem{
            fmt::format("the program seems to delete or overwrite the rows of {} at once", table),
            std::string(write_to_journal_advice),
            warning_code};
    }
    for (const auto& [column, expression] : source.values) {
        if (!journal::has_column(journal, "pours", column)) {
            return SourceProblem{
                fmt::format("pours are sent without {}, a column that is gone", printable(column)),
                fmt::format("Give its new name, if any, and: {} --value {}=", command, column),
                warning_code};
        }
    }
    return std::nullopt;
}

}  // namespace

std::optional<SourceProblem> source_problem(journal::Database& journal) {
    const std::string command = "sudo tapline-agent journal connect " +
                                in_shell_quotes(program_file_of(journal.file()).string());
    const std::string options =
        "--value tap_id=EXPRESSION --value volume_ml=EXPRESSION --unpaid CONDITION";
    if (const auto lost = journal::lost_manual_triggers(journal); !lost.empty()) {
        const auto& [name, table] = *lost.begin();
        return SourceProblem{
            fmt::format(
                "the table {} has lost its trigger {}, so its new pours aren't sent",
                printable(table),
                printable(name)
            ),
            fmt::format(
                "If that was intended, run `{0} --table {1} --undo`. Otherwise stop the agent, let "
                "it read the table (docs/reference/own-table.md), and start it again. Name the "
                "rows since the last sent one as unpaid: {0} --table {1} {2}",
                command,
                in_shell_quotes(table),
                options
            )};
    }
    try {
        const auto source = read_source(journal);
        if (!source && is_connected(journal.file())) {
            return SourceProblem{
                "the journal has lost the connection of the program's table, so nothing is sent",
                fmt::format("Connect it again: {} --table NAME {}", command, options)};
        }
        if (!source || source->is_stopped) {
            return std::nullopt;
        }
        return source->format == trigger_format
                   ? problem_of_triggers(journal, printable(source->table), command)
                   : problem_of_reading(journal, *source, command);
    } catch (const Error& error) {
        if (error.code() != "newer_source") {
            throw;
        }
        return SourceProblem{error.what(), error.hint()};
    }
}

void refuse_unconnected(const std::filesystem::path& file) {
    bool is_programs = false;
    try {
        // A journal that an agent has had may be open in this process.
        if (!journal::file_exists(journal::JournalPaths(journal::real_journal_path(file)).lock())) {
            read_whole(file, [&is_programs](journal::Database& database) {
                is_programs = database.integer(sql_is_programs_file) != 0;
            });
        }
    } catch (const Error&) {
        return;  // Opening it says what is wrong.
    }
    if (is_programs) {
        throw Error(
            ErrorKind::refused,
            "not_adopted",
            fmt::format("{} isn't a journal, and no table of it is connected", file.string()),
            "Run `sudo tapline-agent journal connect` (docs/reference/own-table.md)."
        );
    }
}

}  // namespace tapline::own_table
