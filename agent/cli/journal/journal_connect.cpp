#include <filesystem>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/doctor/local_endpoint.hpp"
#include "agent/journal/file/file_facts.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/file/schema_queries.hpp"
#include "agent/journal/reading.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "agent/own_table/connect.hpp"
#include "agent/own_table/location.hpp"
#include "agent/own_table/move.hpp"
#include "agent/own_table/snapshot.hpp"
#include "agent/own_table/table_query.hpp"
#include "common/counted.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/system/terminal.hpp"
#include "common/text_table.hpp"
#include "common/time_value.hpp"

namespace tapline::cli {

namespace {

namespace fs = std::filesystem;

struct ConnectArguments {
    std::string file;
    service::Flags flags;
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
own_table::ConnectRequest request_of(
    const own_table::Source& stored, journal::Database& file, const ConnectArguments& arguments
) {
    if (stored.table.empty() && !arguments.table) {
        throw Error(
            ErrorKind::usage, "usage", "no table is connected yet", "Name one with --table."
        );
    }
    own_table::ConnectRequest request{static_cast<const own_table::Definition&>(stored)};
    own_table::Definition& definition = request.definition;
    definition.table = arguments.table.value_or(stored.table);
    const bool is_replaced = lower_case(definition.table) != lower_case(stored.table) &&
                             journal::has_table(file, stored.table);
    if (is_replaced && !stored.is_stopped && !arguments.replace) {
        throw Error(
            ErrorKind::refused,
            "already_connected",
            fmt::format("the table {} is connected, and a file has only one", stored.table),
            "Nothing was changed. Add --replace if the program no longer writes its pours into "
            "that table."
        );
    }
    definition.key = arguments.key.value_or(
        stored.key.empty() || is_replaced ? own_table::primary_key_of(file, definition.table)
                                          : stored.key
    );
    definition.condition = arguments.condition.value_or(stored.condition);
    for (const std::string& value : arguments.values) {
        const std::size_t equals = value.find('=');
        const std::string column = lower_case(trimmed(value.substr(0, equals)));
        definition.values[column] = trimmed(value.substr(equals + 1));
        if (definition.values[column].empty()) {
            definition.values.erase(column);
        }
    }
    const std::string all(own_table::all_rows);
    request.unpaid = arguments.unpaid == "all"    ? all
                     : arguments.unpaid == "none" ? "0"
                                                  : arguments.unpaid;
    request.resend = arguments.resend == "all" ? all : arguments.resend;
    return request;
}

/// A number would say nothing to a person.
std::string shown_time(const std::string& time) {
    const auto time_us = read_number(Text{time}) ? read_time_us(Text{time}) : std::nullopt;
    return time_us ? format_utc(UtcTime(std::chrono::milliseconds(*time_us / 1'000)))
                   : printable(time);
}

void print_preview(const own_table::Definition& source, const own_table::ConnectReport& preview) {
    print_safely("The table {}, by its key {}, gives these pours:\n", source.table, source.key);
    for (const auto& [column, expression] : source.values) {
        print_safely("  {} = {}\n", column, expression);
    }
    if (source.condition != own_table::Definition().condition) {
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
            : fmt::format(", from {} to {}", preview.first_time, preview.last_time)
    );
    print_safely(
        "To be sent now: {} with {} ml.\n", counted(preview.copied, "pour"), preview.copied_ml
    );
    if (preview.sent_before > 0) {
        print_safely(
            "Left out: {} a pour that was sent. To decide on one at central, name it with a "
            "condition.\n",
            counted(preview.sent_before, "row that resembles", "rows that resemble")
        );
    }
    for (const std::string& warning : preview.warnings) {
        print_safely("{}", wrapped("Warning: " + warning));
    }
}

nlohmann::json connection_json(
    const own_table::Definition& source, const own_table::ConnectReport& preview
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
        {"copied", preview.copied},
        {"sent_before", preview.sent_before},
        {"not_resent", preview.not_resent},
        {"not_resent_keys", preview.not_resent_keys},
        {"rows", preview.rows},
        {"volume_ml", preview.volume_ml},
        {"samples", samples},
        {"warnings", preview.warnings}};
}

void confirm_connection() {
    print_safely(
        "{}",
        wrapped("tapline only reads the table. Answer no if the program deletes or overwrites a "
                "row soon after writing it.")
    );
    if (ask_yes_or_no("Connect it? [y/N]") != true) {
        throw Error(
            ErrorKind::refused,
            "not_confirmed",
            "it was not confirmed, so nothing was changed",
            fmt::format(
                "If the program keeps its rows, repeat the command and answer y, or add --yes. If "
                "it doesn't: {}",
                own_table::write_to_journal_advice
            )
        );
    }
}

struct Connected {
    own_table::Definition definition;
    own_table::ConnectReport report;
};

/// Shows the pours, asks, and stores the connection. The process must be the journal's owner.
Connected connect_journal(const fs::path& path, bool is_moved, const ConnectArguments& arguments) {
    const fs::path file = own_table::program_file_of(path);
    if (!journal::file_exists(path)) {
        journal::adopt(path);
    }
    auto reading = journal::open_for_reading(path, true);
    const auto stored = own_table::read_source(reading.database).value_or(own_table::Source());
    own_table::ConnectRequest request;
    own_table::read_whole(file, [&](journal::Database& database) {
        request = request_of(stored, database, arguments);
    });
    if (is_moved && !stored.id.empty() && !stored.is_stopped && !arguments.replace) {
        own_table::require_kept_rows(file, request.definition);
    }
    const bool asks = !arguments.yes && !arguments.json && runs_at_terminal();
    request.is_trial = arguments.dry_run || asks;
    auto report = own_table::connect(reading.database, request);
    if (!arguments.json) {
        print_preview(request.definition, report);
    }
    if (asks && !arguments.dry_run) {
        confirm_connection();
        request.is_trial = false;
        report = own_table::connect(reading.database, request);
    }
    return {request.definition, report};
}

/// The journal is made where nobody finds it, so a refusal or a kill changes nothing.
Connected connect_new_file(const fs::path& file, const ConnectArguments& arguments) {
    journal::require_file(file);
    const auto settings = service::readable_settings(arguments.flags, process_environment());
    own_table::NewDirectory directory(file, settings.settings.state_dir);
    const bool has_endpoint = doctor::has_endpoint(doctor::Look(), file);
    std::unique_ptr<journal::FileLock> lock;
    Connected connected;
    {
        const journal::AsOwner as_owner(file);
        if (own_table::holds_journal(file)) {
            if (has_endpoint) {
                throw Error(
                    ErrorKind::refused,
                    "journal_in_use",
                    fmt::format("the endpoint uses {} as its journal", file.string()),
                    "Nothing was changed. Run `sudo tapline-agent journal handover --undo`, then "
                    "this command, and then the handover again."
                );
            }
            lock = own_table::lock_journal(file);
            own_table::copy_journal(directory.journal());
        }
        connected = connect_journal(directory.journal(), lock != nullptr, arguments);
    }
    if (!arguments.dry_run) {
        const fs::path published = directory.publish();
        lock.reset();
        own_table::remove_leftovers(published);
    }
    return connected;
}

int connect_table(const ConnectArguments& arguments) {
    const auto path = journal::real_journal_path(journal_named(arguments.file, arguments.flags));
    own_table::open_state_dir(path);
    if (arguments.undo) {
        const std::string name = arguments.table.value_or("");
        if (own_table::is_connected(path) || own_table::holds_journal(path)) {
            auto reading = journal::open_for_reading(path, true);
            own_table::disconnect(reading.database, name);
        }
        arguments.json ? print_json({{"table", nullptr}})
                       : print_safely(
                             "The table {}isn't copied any more. Copied pours stay.\n",
                             name.empty() ? "" : name + " "
                         );
        return 0;
    }
    if (own_table::is_connected(path)) {
        journal::become_owner(path);
    }
    const auto [definition, report] = own_table::is_connected(path)
                                          ? connect_journal(path, false, arguments)
                                          : connect_new_file(path, arguments);
    if (arguments.json) {
        print_json(connection_json(definition, report));
    } else if (arguments.dry_run) {
        print_safely("Nothing was changed.\n");
    } else {
        print_safely("The table {} is connected.\n", definition.table);
        print_safely(
            "{} copied.\n", counted(report.copied, "earlier row was", "earlier rows were")
        );
    }
    return 0;
}

}  // namespace

void add_journal_connect(Command& journal_verbs, int& exit_code) {
    const auto arguments = std::make_shared<ConnectArguments>();
    auto* verb = journal_verbs.add_subcommand(
        "connect", "Copy each pour from the program's own table into the journal"
    );
    add_journal_file(*verb, arguments->file, "The program's SQLite file, which is only read");
    verb->add_option("--table", arguments->table, "The table with one row for each pour")
        ->type_name("NAME");
    verb->add_option("--key", arguments->key, "Its unique columns (default: the primary key)")
        ->type_name("COLUMN,...");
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
    verb->add_flag("--writer-stopped", arguments->writer_stopped, "Has no effect here")->hidden();
    verb->add_flag("--replace", arguments->replace, "Disconnect the table that is connected now");
    verb->add_flag("--dry-run", arguments->dry_run, "Only show what would be sent");
    verb->add_flag("-y,--yes", arguments->yes, "Don't ask at the terminal");
    auto* undo = verb->add_flag("--undo", arguments->undo, "Stop copying");
    for (const auto* other :
         {"--key", "--value", "--when", "--unpaid", "--resend", "--replace", "--dry-run"}) {
        undo->excludes(other);
    }
    add_config_flag(*verb, arguments->flags);
    verb->add_option(
            "--state-dir", arguments->flags.state_dir, "The agent's directory, for the journal"
    )
        ->type_name("DIR");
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
