#include <memory>
#include <string>

#include <fmt/format.h>

#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/json_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/journal/schema/sql/schema_diff.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

namespace {

struct DiffArguments {
    std::string expected;
    std::string live;
    bool json = false;
};

int print_diff(const DiffArguments& arguments) {
    const auto differences = journal::diff_files(arguments.expected, arguments.live);
    if (arguments.json) {
        print_json({{"findings", differences}});
    } else if (differences.empty()) {
        print_safely("no differences\n");
    } else {
        print_differences(differences);
    }
    return differences.empty() ? 0 : 1;
}

}  // namespace

void add_journal_diff(Command& journal_verbs, int& exit_code) {
    const auto arguments = std::make_shared<DiffArguments>();
    auto* verb = journal_verbs.add_subcommand("diff", "Compare the schemas of two files");
    verb->add_option("expected", arguments->expected, "The file with the expected schema")
        ->required();
    verb->add_option("live", arguments->live, "The file to compare with it")->required();
    verb->add_flag("--json", arguments->json, "Print one JSON object");
    verb->footer(
        {.examples = {"tapline-agent journal diff expected.db local_journal.db"},
         .notes = "Changes nothing."}
    );
    verb->callback(verb_callback(arguments, exit_code, print_diff));
}

}  // namespace tapline::cli
