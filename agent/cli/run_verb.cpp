#include <cstdio>
#include <memory>

#include <fmt/format.h>

#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/doctor/local_endpoint.hpp"
#include "agent/own_table/location.hpp"
#include "agent/own_table/move.hpp"
#include "agent/service/run.hpp"
#include "agent/service/settings.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/system/notify.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::cli {

namespace {

constexpr std::chrono::minutes move_may_take{30};

struct RunArguments : service::Flags {
    bool check = false;
    bool keep_running = false;
};

/// Moves the journals out of the files that an older release has connected. A file that can't be
/// moved stays an ordinary journal, and `status` reports it.
void move_journals(const service::Flags& flags, const Environment& environment) {
    const auto settings = service::readable_settings(flags, environment).settings;
    for (const std::string& file : settings.journals) {
        Notifier(environment).extend_start(move_may_take);
        try {
            if (own_table::is_connected(file)) {
                own_table::remove_leftovers(file);
            } else if (own_table::has_old_connection(file) && !doctor::has_endpoint(doctor::Look(), file)) {
                own_table::move_journal(file, settings.state_dir);
            }
        } catch (const std::exception& failure) {
            fmt::print(
                stderr,
                "{}: tapline's old tables stay in the file: {}\n",
                file,
                printable(failure.what())
            );
        }
    }
}

int run_agent(const RunArguments& arguments) {
    const service::Flags& flags = arguments;
    try {
        const auto environment = process_environment();
        if (arguments.check) {
            service::check(flags, environment);
            print_safely("The settings are valid.\n");
            return 0;
        }
        test_slow_at("run.settings");
        const service::SettingsLoader loader(flags, environment, arguments.keep_running);
        move_journals(flags, environment);
        return service::run(loader, environment);
    } catch (const Error& failure) {
        fmt::print(stderr, "{}", render_error("tapline-agent", failure));
        return tapline::exit_code(failure.kind());
    }
}

}  // namespace

void add_run_verb(Command& app, int& exit_code) {
    auto flags = std::make_shared<RunArguments>();
    auto* verb = app.add_subcommand("run", "Send the pours of this machine's journals to central");
    verb->add_option("--config", flags->config, "Settings (default /etc/tapline/agent.toml)")
        ->type_name("FILE");
    verb->add_option("--journal", flags->journals, "Journal file; repeat for several journals")
        ->type_name("FILE");
    verb->add_option("--central", flags->central, "Central's address: https://HOST:PORT")
        ->type_name("URL");
    verb->add_option("--name", flags->name, "This controller's name (default: the host name)");
    verb->add_option(
        "--tap-gate",
        flags->tap_gate,
        "When the tap may pour again: 'custody' (once the agent has stored the last pour) or 'ack' "
        "(once central has it)"
    );
    verb->add_option("--log-level", flags->log_level, "debug, info, warn or error");
    verb->add_option(
            "--status-file",
            flags->status_file,
            "The file that `status` reads; should be on a tmpfs"
    )
        ->type_name("FILE");
    verb->add_option("--state-dir", flags->state_dir, "Directory for the key and certificate")
        ->type_name("DIR");
    verb->add_option(
            "--retry-base-ms",
            flags->retry_base_ms,
            "Longest delay before the first retry; it doubles with each failure"
    )
        ->duration(std::chrono::milliseconds(1));
    verb->add_option("--retry-cap-ms", flags->retry_cap_ms, "Maximum delay before a retry")
        ->duration(std::chrono::milliseconds(1));
    verb->add_option(
            "--first-retry-spread-s",
            flags->first_retry_spread_s,
            "After losing contact with central, retry at a random time within this many seconds"
    )
        ->duration(std::chrono::seconds(1));
    verb->add_option(
            "--keep-days",
            flags->keep_days,
            "Keep sent pours for this many days of running time (default 30)"
    )
        ->duration(std::chrono::days(1));
    verb->add_flag("--check", flags->check, "Only check the settings and the identity, and exit");
    verb->add_flag(
        "--keep-running",
        flags->keep_running,
        "Keep the tap open despite invalid settings or no identity (the default once enrolled)"
    );
    verb->footer(
        {.examples = {"tapline-agent run --journal /var/lib/tap/journal.db --central "
                      "https://central.example:8443"},
         .notes =
             "Over https the controller's name comes from its certificate; get one with "
             "`tapline-agent enroll`. Settings can also come from agent.toml or the environment "
             "(TAPLINE_JOURNAL, TAPLINE_CENTRAL, ...); flags override variables, and variables "
             "override the file. On SIGTERM the agent exits with 0 within 5 s, after finishing the "
             "current batch if possible. SIGHUP reloads the settings; invalid ones are refused and "
             "reported in the log and in `status`. If central is unreachable, or a journal isn't "
             "adopted, is missing or is somebody else's, the agent reports the problem and keeps "
             "trying; see `status`.\nExit codes: 0 stopped, 2 usage or settings, 3 not enrolled, 5 "
             "damaged identity or internal error."}
    );
    verb->callback([flags, &exit_code] { exit_code = run_agent(*flags); });
}

}  // namespace tapline::cli
