#include "agent/cli/journal/journal_handover.hpp"

#include <cstdio>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/cli/support/check_output.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/handover/endpoint_files.hpp"
#include "agent/handover/redirect.hpp"
#include "agent/handover/undo.hpp"
#include "agent/journal/file/mount.hpp"
#include "agent/own_table/location.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

namespace {

constexpr std::int64_t longest_handover_s = 600;

std::string last_line(const handover::Outcome& outcome, const HandoverArguments& arguments) {
    const auto& code = outcome.code;
    const std::string file = own_table::program_file_of(arguments.order.journal);
    if (code == "until_reboot") {
        return "This lasts only until the next reboot, because /etc is in RAM. Leave the read-only "
               "root (docs/guides/images.md), and run the command again.";
    }
    if (code == "undone" && arguments.keep_agent) {
        return "The endpoint is removed. While the agent runs without it, the tap is a second "
               "sender and guests can overdraw (docs/reference/handover.md).";
    }
    if (code == "undone") {
        return "The handover is undone. If you disabled the tap's sync loop by hand, enable it "
               "again.";
    }
    if (arguments.undo) {
        return "The handover is not undone yet. Follow the advice above.";
    }
    if (code == "handed_over") {
        return fmt::format("{} is handed over: tapline-agent.service serves it.", file);
    }
    if (code == "already_handed_over") {
        return fmt::format("{} was handed over before; no changes are needed.", file);
    }
    if (code == "checked") {
        return "Everything is ready. Run the command without --check to switch the agent on.";
    }
    if (code == "no_systemd") {
        return "This machine doesn't run systemd. Do these steps by hand:";
    }
    if (code == "not_switched_on" || code == "tap_busy" || code == "restart_needed") {
        return "The handover is not finished. Steps marked ok are done. Fix the rest and run the "
               "command again.";
    }
    return fmt::format("Nothing was switched on ({}): see above.", code);
}

int hand_over(const HandoverArguments& arguments) {
    if (!arguments.refresh_unit.empty()) {
        handover::refresh_backend(doctor::Look(arguments.root), arguments.refresh_unit);
        return 0;
    }
    if (arguments.order.journal.empty() && !arguments.undo) {
        return report_usage(arguments.json, "file is required");
    }
    const auto result = run_handover(arguments);
    if (arguments.json) {
        print_json(result);
    }
    return result.at("exit_code").get<int>();
}

}  // namespace

nlohmann::json run_handover(const HandoverArguments& arguments) {
    auto order = arguments.order;
    if (!order.journal.empty()) {
        order.journal = journal_named(order.journal, order.flags);
        own_table::open_state_dir(order.journal);
    }
    order.environment = process_environment();
    order.look = doctor::Look(arguments.root);
    order.wait = std::chrono::seconds(arguments.wait_s);
    std::string subject;
    const doctor::Tell tell = [&arguments, &subject](const doctor::Check& check) {
        if (!arguments.json) {
            print_check(check, subject);
            std::fflush(stdout);  // nobody waits 45 s for the first line
        }
    };
    const auto waits = [&arguments] {
        if (!arguments.json) {
            print_safely(
                "  The journal is watched for {} s. At first a test pour makes the tap refuse "
                "guests, usually for 25 s. Then pour a glass. Ctrl-C ends the test at once.\n",
                arguments.wait_s
            );
            std::fflush(stdout);
        }
    };
    auto outcome = arguments.undo ? handover::undo_handover(order, arguments.keep_agent, tell)
                                  : handover::hand_over(order, tell, waits);
    // It isn't refused, because an undo until the next reboot may save the evening.
    if ((outcome.code == "undone" || outcome.code == "handed_over") &&
        journal::is_on_memory_overlay(order.look.at("/etc/systemd/system"))) {
        outcome.code = "until_reboot";
        outcome.exit_code = 1;
    }
    if (!arguments.json) {
        print_safely("{}\n", last_line(outcome, arguments));
        for (const auto& command : outcome.commands) {
            print_safely("  {}\n", command);
        }
    }
    return {
        {"journal", order.journal},
        {"checks", to_json(outcome.checks)},
        {"code", outcome.code},
        {"commands", outcome.commands},
        {"exit_code", outcome.exit_code}};
}

void add_handover_options(Command& command, HandoverArguments& arguments) {
    auto& order = arguments.order;
    add_config_flag(command, order.flags);
    command
        .add_option("--state-dir", order.flags.state_dir, "Directory for the key and certificate")
        ->type_name("DIR");
    command.add_option("--timeout", arguments.wait_s, "How long to wait for the tap (default 45)")
        ->duration(std::chrono::seconds(1))
        ->in_range(std::int64_t{1}, longest_handover_s);
    auto* backend = command
                        .add_option(
                            "--backend",
                            order.backend,
                            "Where the endpoint forwards to (default: the tap's SERVER_URL)"
                        )
                        ->type_name("URL");
    backend->check([](const std::string& url) {
        return handover::is_backend_url(url) ? "" : "must be http://HOST:PORT or https://HOST:PORT";
    });
    auto* listen = command.add_option(
        "--listen", order.listen, "The endpoint's address (default 127.0.0.1:8471)"
    );
    listen->check([](const std::string& address) {
        return handover::is_listen_address(address) ? "" : "must be 127.0.0.1:PORT";
    });
    auto* screens = command.add_flag(
        "--refresh-screens",
        order.refresh_screens,
        "Make the backend update the staff's screens after each pour (the default of a first "
        "handover)"
    );
    command
        .add_flag(
            "--no-endpoint",
            order.no_endpoint,
            "Leave the tap's SERVER_URL alone; guests can then overdraw"
        )
        ->excludes(backend)
        ->excludes(listen)
        ->excludes(screens);
    command.add_flag(
        "--unproven",
        order.unproven,
        "Go on even if the backend doesn't answer or the old loop can't be proven to be off"
    );
    command.add_option("--root", arguments.root)->hidden();  // a planted /proc and /etc, for tests
}

void add_journal_handover(Command& journal_verbs, int& exit_code) {
    const auto arguments = std::make_shared<HandoverArguments>();
    auto* verb = journal_verbs.add_subcommand(
        "handover", "Replace the tap's old sync loop with the agent, or undo that"
    );
    add_journal_file(
        *verb, arguments->order.journal, "The journal; run `journal adopt` on it first"
    )
        ->required(false);
    add_handover_options(*verb, *arguments);
    verb->add_flag(
        "--check", arguments->order.check_only, "Only run the checks; don't enable the agent"
    );
    auto* undo = verb->add_flag(
        "--undo",
        arguments->undo,
        "Restore the tap's SERVER_URL, and stop the endpoint and the agent"
    );
    for (const auto* other :
         {"--check", "--backend", "--listen", "--no-endpoint", "--refresh-screens", "--unproven"}) {
        undo->excludes(other);
    }
    verb->add_flag("--keep-agent", arguments->keep_agent, "Leave the agent running")->needs(undo);
    verb->add_option("--refresh-backend", arguments->refresh_unit)
        ->hidden();  // for the tap's drop-in
    verb->add_flag("--json", arguments->json, "Print one line of JSON");
    verb->footer(
        {.examples =
             {"sudo tapline-agent journal handover --check /home/tap/local_journal.db",
              "sudo tapline-agent journal handover /home/tap/local_journal.db",
              "sudo tapline-agent journal handover --undo"},
         .notes =
             "Run it as root, with the tap's program running. The command starts the local "
             "endpoint and the agent's service, points the tap's SERVER_URL at the endpoint, and "
             "restarts the tap's program while its valve is closed (docs/reference/handover.md). "
             "It is safe to run again.\nExit codes: 0 done, or all good with --check; 1 a person "
             "has to act, 2 usage, 3 refused, 5 the journal or the disk needs attention."}
    );
    verb->callback(verb_callback(arguments, exit_code, hand_over));
}

}  // namespace tapline::cli
