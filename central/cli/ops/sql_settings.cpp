// sql-settings: shows what still runs in UTC, and switches it to the database's own settings.
#include "central/ops/setup/sql_settings.hpp"

#include <memory>
#include <string>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/revision_options.hpp"
#include "central/cli/support/typed_word.hpp"
#include "central/db/access/environment.hpp"
#include "common/command_line.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

std::string sql_settings_text(const setup::SqlSettingsStatus& status) {
    if (status.switched) {
        return fmt::format(
            "rules and revisions use the database's settings{}\n",
            status.switched_at.empty()
                ? ""
                : fmt::format(" since {} ({})", status.switched_at, status.switched_by)
        );
    }
    std::string text;
    const auto add = [&text](std::string_view label, const std::string& value) {
        text += value.empty() ? "" : fmt::format("{}: {}\n", label, value);
    };
    add("rules that keep UTC, with the triggers and defaults that they run", status.legacy_rules);
    add("revisions whose downgrades keep UTC and the schema public",
        joined(status.legacy_revisions));
    add("columns without a zone in the tables that the rules write",
        joined(status.local_time_columns));
    if (status.differences.empty()) {
        return text + "the switch would change nothing at present\n";
    }
    add("after the switch they see", joined(status.differences, "; "));
    return text +
           "the switch converts no stored values (docs/reference/sql-settings.md)\n"
           "next: tapline-central sql-settings switch\n";
}

void show_sql_settings(const Context& context) {
    pg::Session session(context.connect_options());
    const setup::SqlSettingsStatus status = setup::read_sql_settings(session);
    print(
        context,
        {{"switched", status.switched},
         {"switched_at", status.switched_at},
         {"switched_by", status.switched_by},
         {"recommended", !status.differences.empty()},
         {"differences", status.differences},
         {"legacy_rules", status.legacy_rules},
         {"legacy_revisions", status.legacy_revisions},
         {"local_time_columns", status.local_time_columns}},
        sql_settings_text(status)
    );
}

void run_settings_switch(const Context& context, const std::string& confirm) {
    pg::Session session(context.connect_options());
    if (!setup::read_sql_settings(session).switched) {
        if (access::is_production(session)) {
            const std::string database(session.run("SELECT current_database()")[0].text(0));
            require_word(
                database,
                confirm,
                fmt::format(
                    "all rules and revisions of {} will use its own time zone and settings",
                    database
                )
            );
        }
        setup::switch_sql_settings(context.connect_options());
    }
    show_sql_settings(context);
}

}  // namespace

void add_sql_settings_commands(Command& app, Context& context) {
    Command* family = app.add_subcommand(
        "sql-settings", "let older rules and revisions use the database's time zone"
    );
    family->require_subcommand();
    Command* command = add_verb(
        *family,
        context,
        "show",
        "list the rules and revisions that still run in UTC",
        {.examples = {"tapline-central sql-settings show"}}
    );
    command->callback([&context] { show_sql_settings(context); });

    const auto confirm = std::make_shared<std::string>();
    command = add_verb(
        *family,
        context,
        "switch",
        "run them with the database's own settings from now on",
        {.examples = {"tapline-central sql-settings switch"},
         .notes = "The switch is recorded and can't be undone. `serve` follows within 10 s."}
    );
    command->add_option("--confirm", *confirm, "the confirmation word, required in production")
        ->type_name("WORD");
    command->callback([&context, confirm] { run_settings_switch(context, *confirm); });
}

}  // namespace tapline::cli
