#include <filesystem>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/cli/journal/journal_adopt.hpp"
#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/journal/file/file_lock.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/reading.hpp"
#include "agent/journal/schema/adoption/inspect.hpp"
#include "agent/journal/schema/source/source_check.hpp"
#include "agent/journal/schema/source/source_preview.hpp"
#include "agent/journal/schema/source/source_rebuild.hpp"
#include "agent/journal/schema/source/source_table.hpp"
#include "agent/journal/schema/step_tables.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/parse_integer.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/system/terminal.hpp"
#include "common/text_table.hpp"

namespace tapline::cli {

namespace {

struct ConnectArguments {
    std::string file;
    std::optional<std::string> table;
    std::optional<std::string> key;
    std::vector<std::string> values;
    std::optional<std::string> condition;
    std::optional<std::string> unpaid;
    std::optional<std::string> resend;
    bool writer_stopped = false;
    bool replace = false;
    bool dry_run = false;
    bool yes = false;
    bool undo = false;
    bool json = false;
};

/// What isn't given stays as it was.
journal::ConnectRequest request_of(journal::Database& database, const ConnectArguments& arguments) {
    const auto stored = journal::read_source(database);
    if (!stored && !arguments.table) {
        throw Error(
            ErrorKind::usage, "usage", "no table is connected yet", "Name one with --table."
        );
    }
    journal::ConnectRequest request{stored.value_or(journal::Source())};
    journal::Source& source = request.source;
    if (arguments.table && !source.is_stopped && !arguments.replace &&
        lower_case(*arguments.table) != lower_case(source.table) &&
        journal::has_table(database, source.table)) {
        throw Error(
            ErrorKind::refused,
            "already_connected",
            fmt::format("the table {} is connected, and a file has only one", source.table),
            "Nothing was changed. Add --replace if the program no longer writes its pours into "
            "that "
            "table."
        );
    }
    source.table = arguments.table.value_or(source.table);
    source.key = arguments.key.value_or(
        source.key.empty() ? journal::primary_key_of(database, source.table) : source.key
    );
    source.condition = arguments.condition.value_or(source.condition);
    for (const std::string& value : arguments.values) {
        const std::size_t equals = value.find('=');
        const std::string column = lower_case(trimmed(value.substr(0, equals)));
        source.values[column] = trimmed(value.substr(equals + 1));
        if (source.values[column].empty()) {
            source.values.erase(column);
        }
    }
    request.unpaid = arguments.unpaid == "all"    ? std::string(journal::all_rows)
                     : arguments.unpaid == "none" ? "0"
                                                  : arguments.unpaid;
    request.resend = arguments.resend == "all" ? std::string(journal::all_rows) : arguments.resend;
    if (arguments.writer_stopped) {
        request.time_limit.reset();
    }
    return request;
}

/// Returns whether tapline has had this file before.
bool check_arguments(const ConnectArguments& arguments, journal::ConnectRequest& request) {
    auto database = journal::open_to_look(journal::real_journal_path(arguments.file));
    journal::refuse_foreign_pours(database);
    request = request_of(database, arguments);
    journal::check_request(database, request);
    return journal::read_source(database) || journal::recognise(database).name.starts_with('j');
}

void make_journal(const ConnectArguments& arguments, bool was_journal) {
    const auto file = journal::real_journal_path(arguments.file);
    if (!was_journal) {
        AdoptArguments adoption;
        adoption.file = arguments.file;
        adoption.json = true;
        adoption.make_new = true;
        adoption.writer_stopped = arguments.writer_stopped;
        static_cast<void>(run_adopt(adoption));
    } else if (journal::Database database(file); journal::lacks_journal_tables(database)) {
        const journal::FileLock lock(file);
        journal::rebuild_journal(database);
    }
}

/// Numbers are Unix times.
std::string shown_time(const std::string& time) {
    const auto seconds = parse_integer(time.substr(0, time.find('.')));
    const bool is_unix_time = seconds > 0 && seconds < std::int64_t{1} << 33U;
    return is_unix_time ? format_utc(UtcTime(std::chrono::seconds(*seconds))) : printable(time);
}

void print_preview(const journal::Source& source, const journal::ConnectPreview& preview) {
    print_safely("The table {}, by its key {}, gives these pours:\n", source.table, source.key);
    for (const auto& [column, expression] : source.values) {
        print_safely("  {} = {}\n", column, expression);
    }
    if (source.condition != journal::Source().condition) {
        print_safely("  when {}\n", source.condition);
    }
    TextTable table({{"KEY", 8}, {"TIME", 26}, {"TAP", 4}, {"ML", 8}, {"CARD"}}, 2);
    for (const auto& [key, time, tap, volume_ml, card] : preview.samples) {
        table.add(
            printable(key), shown_time(time), printable(tap), printable(volume_ml), printable(card)
        );
    }
    print_safely("{}", preview.samples.empty() ? "" : "\n" + table.text(terminal_columns()) + "\n");
    print_safely(
        "It has {} with {} ml{}.\n",
        counted(preview.rows, "pour"),
        preview.volume_ml,
        preview.first_time.empty()
            ? ""
            : fmt::format(
                  ", from {} to {}", shown_time(preview.first_time), shown_time(preview.last_time)
              )
    );
    print_safely(
        "To be sent now: {} with {} ml.\n",
        counted(preview.report.copied, "pour"),
        preview.copied_ml
    );
    if (preview.report.sent_before > 0) {
        print_safely(
            "Left out: {} a pour that was sent. To send one all the same, name it with a "
            "condition.\n",
            counted(preview.report.sent_before, "row that resembles", "rows that resemble")
        );
    }
    for (const std::string& warning : preview.warnings) {
        print_safely("{}", wrapped("Warning: " + warning));
    }
}

nlohmann::json connection_json(
    const journal::Source& source, const journal::ConnectPreview& preview
) {
    auto samples = nlohmann::json::array();
    for (const auto& [key, time, tap, volume_ml, card] : preview.samples) {
        samples.push_back(
            {{"key", key},
             {"time", time},
             {"tap_id", tap},
             {"volume_ml", volume_ml},
             {"card_uid", card}}
        );
    }
    return {
        {"table", source.table},
        {"key", source.key},
        {"values", source.values},
        {"when", source.condition},
        {"copied", preview.report.copied},
        {"sent_before", preview.report.sent_before},
        {"not_resent", preview.report.not_resent},
        {"not_resent_keys", preview.report.not_resent_keys},
        {"replaced_triggers", preview.report.replaced_triggers},
        {"rows", preview.rows},
        {"volume_ml", preview.volume_ml},
        {"samples", samples},
        {"warnings", preview.warnings}};
}

void print_connection(const journal::Source& source, const journal::ConnectReport& report) {
    print_safely("The table {} is connected.\n", source.table);
    for (const std::string& name : report.replaced_triggers) {
        print_safely("This replaces the trigger {}. The program must not create it again.\n", name);
    }
    print_safely("{} copied.\n", counted(report.copied, "earlier row was", "earlier rows were"));
}

int connect_table(const ConnectArguments& arguments) {
    const auto file = journal::real_journal_path(arguments.file);
    if (!std::filesystem::exists(file)) {
        throw journal::missing_journal(file);
    }
    journal::become_owner(file);
    if (arguments.undo) {
        journal::Database database(file);
        const std::string table = arguments.table.value_or("");
        journal::disconnect_source(database, table);
        arguments.json ? print_json({{"table", nullptr}})
                       : print_safely(
                             "The table {}isn't copied any more. Copied pours stay.\n",
                             table.empty() ? "" : table + " "
                         );
        return 0;
    }
    journal::ConnectRequest request;
    const bool was_journal = check_arguments(arguments, request);
    journal::ConnectPreview preview = journal::preview_connection(file, request);
    if (!arguments.json) {
        print_preview(request.source, preview);
    }
    if (!arguments.dry_run) {
        if (!arguments.yes && !arguments.json && runs_at_terminal() &&
            ask_yes_or_no("Connect it? [y/N]") != true) {
            throw Error(
                ErrorKind::refused,
                "not_confirmed",
                "it was not confirmed, so nothing was changed",
                "Repeat the command and answer y, or add --yes."
            );
        }
        make_journal(arguments, was_journal);
        auto journal = journal::open_for_reading(file, true);
        preview.report = journal::connect_source(journal.database, request);
    }
    if (arguments.json) {
        print_json(connection_json(request.source, preview));
    } else if (arguments.dry_run) {
        print_safely("Nothing was changed.\n");
    } else {
        print_connection(request.source, preview.report);
    }
    return 0;
}

}  // namespace

void add_journal_connect(Command& journal_verbs, int& exit_code) {
    const auto arguments = std::make_shared<ConnectArguments>();
    auto* verb = journal_verbs.add_subcommand(
        "connect", "Copy each pour from the program's own table into the journal"
    );
    add_journal_file(
        *verb, arguments->file, "The program's SQLite file, which becomes the journal"
    );
    verb->add_option("--table", arguments->table, "The table with one row for each pour")
        ->type_name("NAME");
    verb->add_option("--key", arguments->key, "Its unique column (default: the primary key)")
        ->type_name("COLUMN");
    verb->add_option("--value", arguments->values, "A column of pours, and the SQL of its value")
        ->type_name("COLUMN=SQL")
        ->one_value_per_use()
        ->check([](const std::string& value) {
            return value.find('=') == std::string::npos ? "must be COLUMN=SQL" : "";
        });
    verb->add_option("--when", arguments->condition, "Copy a row only once this condition holds")
        ->type_name("SQL");
    verb->add_option("--unpaid", arguments->unpaid, "The earlier rows to send: all, none or SQL")
        ->type_name("WHICH");
    verb->add_option("--resend", arguments->resend, "Sent rows that central has lost: all or SQL")
        ->type_name("WHICH");
    verb->add_flag(
        "--writer-stopped", arguments->writer_stopped, "The tap's program is stopped: take any time"
    );
    verb->add_flag("--replace", arguments->replace, "Disconnect the table that is connected now");
    verb->add_flag("--dry-run", arguments->dry_run, "Only show what would be sent");
    verb->add_flag("-y,--yes", arguments->yes, "Don't ask at the terminal");
    auto* undo = verb->add_flag("--undo", arguments->undo, "Stop copying");
    for (const auto* other :
         {"--key", "--value", "--when", "--unpaid", "--resend", "--replace", "--dry-run"}) {
        undo->excludes(other);
    }
    verb->add_flag("--json", arguments->json, "Print one JSON object");
    verb->footer(
        {.examples = {"sudo tapline-agent journal connect tap.db --table dispenses --value "
                      "tap_id=faucet --value volume_ml=ml --unpaid none"},
         .notes = "The program and the agent can keep running. When you repeat the command, what "
                  "you leave out stays as it was (docs/reference/own-table.md)."}
    );
    verb->callback(verb_callback(arguments, exit_code, connect_table));
}

}  // namespace tapline::cli
