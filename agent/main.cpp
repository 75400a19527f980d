// tapline-agent: brings the pours of a tap's journal to central, and looks after the journal.
#include <algorithm>
#include <csignal>
#include <cstdio>
#include <exception>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "agent/cli/enroll_verb.hpp"
#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/endpoint/settings.hpp"
#include "agent/service/settings.hpp"
#include "common/command_line.hpp"
#include "common/system/output.hpp"

namespace {

constexpr int failed = 1;

}  // namespace

int main(int argc, char** argv) {
    if (argc > 1 && std::string_view(argv[1]) == "run") {
        std::signal(SIGHUP, SIG_IGN);  // a reload before the service can hear of it
    }
    int exit_code = 0;
    tapline::CommandLine line(
        "tapline-agent", "Sends the pours of this machine's journals to central."
    );
    line.settings_help([] {
        return tapline::service::settings_help() + "\n" + tapline::endpoint::settings_help();
    });
    tapline::Command& app = line.program();
    tapline::cli::add_setup_command(app, exit_code);
    tapline::cli::add_run_verb(app, exit_code);
    tapline::cli::add_endpoint_command(app, exit_code);
    tapline::cli::add_status_verb(app, exit_code);
    tapline::cli::add_doctor_verb(app, exit_code);
    tapline::cli::add_history_verb(app, exit_code);
    tapline::cli::add_report_verb(app, exit_code);
    tapline::cli::add_bundle_verb(app, exit_code);
    tapline::cli::add_record_verb(app, exit_code);
    tapline::cli::add_enroll_verb(app, exit_code);
    tapline::cli::add_journal_verbs(app, exit_code);
    const std::vector<std::string_view> arguments(argv, argv + argc);
    const bool json = std::find(arguments.begin(), arguments.end(), "--json") != arguments.end();
    try {
        exit_code = tapline::cli::run_verb(json, [&] {
            return line.run(argc, argv) ? exit_code : tapline::exit_code(tapline::ErrorKind::usage);
        });
    } catch (const std::exception& error) {
        // fmt throws when a write fails, and the next line reports that with its own exit code.
        if (std::ferror(stdout) == 0) {
            fmt::print(stderr, "tapline-agent: {}\n", error.what());
            return failed;
        }
    }
    return tapline::exit_code_after_output("tapline-agent", exit_code);
}
