#include "agent/cli/journal/journal_connect.hpp"

#include <filesystem>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/cli/journal/journal_adopt.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/reading.hpp"
#include "agent/journal/schema/adoption/inspect.hpp"
#include "agent/journal/schema/source/source_check.hpp"
#include "agent/journal/schema/source/source_table.hpp"
#include "common/counted.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

struct ConnectArguments {
    std::string file;
    std::optional<std::string> table;
    std::optional<std::string> key;
    std::vector<std::string> values;
    std::optional<std::string> condition;
    std::optional<std::string> unpaid;
    bool writer_stopped = false;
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
    request.unpaid = arguments.unpaid == "all"    ? "1"
                     : arguments.unpaid == "none" ? "0"
                                                  : arguments.unpaid;
    if (arguments.writer_stopped) {
        request.time_limit.reset();
    }
    return request;
}

/// A mistake in the arguments must show before the file is changed.
journal::ConnectRequest check_and_adopt(const ConnectArguments& arguments) {
    journal::ConnectRequest request;
    {
        auto database = journal::open_to_look(journal::real_journal_path(arguments.file));
        journal::refuse_foreign_pours(database);
        request = request_of(database, arguments);
        journal::check_request(database, request);
        if (journal::recognise(database).name.starts_with('j')) {
            return request;
        }
    }
    AdoptArguments adoption;
    adoption.file = arguments.file;
    adoption.json = true;
    adoption.make_new = true;
    adoption.writer_stopped = arguments.writer_stopped;
    static_cast<void>(run_adopt(adoption));
    return request;
}

void print_connection(const journal::Source& source, const journal::ConnectReport& report) {
    print_safely("The table {} is connected, by its key {}.\n", source.table, source.key);
    for (const auto& [column, expression] : source.values) {
        print_safely("  {} = {}\n", column, expression);
    }
    if (source.condition != journal::Source().condition) {
        print_safely("  when {}\n", source.condition);
    }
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
    const journal::ConnectRequest request = check_and_adopt(arguments);
    auto journal = journal::open_for_reading(file, true);
    const journal::ConnectReport report = journal::connect_source(journal.database, request);
    const journal::Source& source = request.source;
    if (arguments.json) {
        print_json(
            {{"table", source.table},
             {"key", source.key},
             {"values", source.values},
             {"when", source.condition},
             {"copied", report.copied},
             {"replaced_triggers", report.replaced_triggers}}
        );
    } else {
        print_connection(source, report);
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
    verb->add_flag(
        "--writer-stopped", arguments->writer_stopped, "The tap's program is stopped: take any time"
    );
    auto* undo = verb->add_flag("--undo", arguments->undo, "Stop copying");
    for (const auto* other : {"--key", "--value", "--when", "--unpaid"}) {
        undo->excludes(other);
    }
    verb->add_flag("--json", arguments->json, "Print one JSON object");
    verb->footer(
        "The program and the agent can keep running. When you repeat the command, what you leave\n"
        "out stays as it was (docs/reference/own-table.md).\n"
        "Example:\n"
        "  sudo tapline-agent journal connect tap.db --table dispenses --value tap_id=faucet "
        "--value volume_ml=ml --unpaid none"
    );
    verb->callback(verb_callback(arguments, exit_code, connect_table));
}

}  // namespace tapline::cli
