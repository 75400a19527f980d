#include <memory>

#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/service/history_file.hpp"
#include "common/system/terminal.hpp"
#include "common/text_table.hpp"

namespace tapline::cli {

namespace {

struct HistoryArguments {
    service::Flags flags;
    bool json = false;
};

int show_history(const HistoryArguments& arguments) {
    const std::string state_dir = settings_with_warnings(arguments.flags).state_dir;
    const auto events = service::read_history(state_dir).events();
    if (arguments.json) {
        print_json({{"events", events}});
        return 0;
    }
    if (events.empty()) {
        print_safely("No agent has recorded anything in {}.\n", state_dir);
        return 0;
    }
    const bool is_local = terminal_columns().has_value();
    const TextTable table(
        {{is_local ? "DEVICE'S CLOCK" : "DEVICE'S CLOCK (UTC)",
          is_local ? 16U : 20U,
          TextTable::left,
          2},
         {"EVENT"}}
    );
    print_safely("{}", table.header());
    for (const auto& event : events) {
        const bool is_problem = event.kind == "warning" || event.kind == "error";
        const std::string label = is_problem ? event.kind + ": " : "";
        print_safely(
            "{}",
            fit_to_terminal(table.row(
                is_local ? with_local_times(event.at, false) : event.at.substr(0, 19),
                label + event.text
            ))
        );
    }
    return 0;
}

}  // namespace

void add_history_verb(Command& app, int& exit_code) {
    auto arguments = std::make_shared<HistoryArguments>();
    auto* verb = app.add_subcommand(
        "history", "List the agent's last starts and problems, also from before a power cut"
    );
    add_config_flag(*verb, arguments->flags);
    verb->add_option("--state-dir", arguments->flags.state_dir, "The agent's state directory")
        ->type_name("DIR");
    verb->add_flag("--json", arguments->json, "Print one line of JSON");
    verb->footer(
        {.examples = {"sudo tapline-agent history"},
         .notes = "The newest event comes last. For what is wrong now, run `tapline-agent "
                  "status`.\nExit codes: 0 listed, 2 usage, 5 the history can't be read."}
    );
    verb->callback(verb_callback(arguments, exit_code, show_history));
}

}  // namespace tapline::cli
