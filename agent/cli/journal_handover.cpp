#include "agent/cli/journal_handover.hpp"

#include <cstdio>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/cli/check_output.hpp"
#include "agent/cli/journal_output.hpp"
#include "agent/cli/settings_flags.hpp"
#include "agent/handover/handover.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

namespace {

constexpr std::int64_t longest_handover_s = 600;

struct HandoverArguments {
    std::string file;
    service::Flags flags;
    std::string root = "/";
    std::int64_t wait_s = handover::usual_wait.count();
    bool check_only = false;
    bool unproven = false;
    bool json = false;
};

std::string last_line(const handover::Outcome& outcome, const std::string& file) {
    const auto& code = outcome.code;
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
    if (code == "not_switched_on") {
        return "The handover is not finished. Steps marked ok are done. Fix the rest and run the "
               "command again.";
    }
    return fmt::format("Nothing was switched on ({}): see above.", code);
}

int hand_over(const HandoverArguments& arguments) {
    handover::Order order;
    order.journal = arguments.file;
    order.flags = arguments.flags;
    order.environment = process_environment();
    order.look = doctor::Look(arguments.root);
    order.wait = std::chrono::seconds(arguments.wait_s);
    order.check_only = arguments.check_only;
    order.unproven = arguments.unproven;
    std::string subject;
    const doctor::Tell tell = [&arguments, &subject](const doctor::Check& check) {
        if (!arguments.json) {
            print_check(check, subject);
            std::fflush(stdout);  // nobody waits 45 s for the first line
        }
    };
    const auto waits = [&arguments] {
        if (!arguments.json) {
            fmt::print(
                "  A test pour is watched for {} s. Meanwhile the tap refuses guests if its "
                "release is from 2026-02-25 or later. Ctrl-C ends the test at once.\n",
                arguments.wait_s
            );
            std::fflush(stdout);
        }
    };
    const auto outcome = handover::hand_over(order, tell, waits);
    if (arguments.json) {
        print_json(
            {{"journal", arguments.file},
             {"checks", to_json(outcome.checks)},
             {"code", outcome.code},
             {"commands", outcome.commands},
             {"exit_code", outcome.exit_code}}
        );
        return outcome.exit_code;
    }
    fmt::print("{}\n", last_line(outcome, arguments.file));
    for (const auto& command : outcome.commands) {
        fmt::print("  {}\n", command);
    }
    return outcome.exit_code;
}

}  // namespace

void add_journal_handover(Verb& journal_verbs, int& exit_code) {
    const auto arguments = std::make_shared<HandoverArguments>();
    auto* verb = journal_verbs.add_subcommand(
        "handover", "Prove that the tap's old sync loop is off, and switch the agent on"
    );
    add_journal_file(*verb, arguments->file, "The journal; run `journal adopt` on it first");
    add_config_flag(*verb, arguments->flags);
    verb->add_option(
        "--state-dir", arguments->flags.state_dir, "Directory for the key and certificate"
    );
    verb->add_option("--wait", arguments->wait_s, "Seconds to watch the test pour (default 45)")
        ->in_range(std::int64_t{1}, longest_handover_s);
    verb->add_flag("--check", arguments->check_only, "Only run the checks; don't enable the agent");
    verb->add_flag(
        "--unproven",
        arguments->unproven,
        "Enable the agent even if the old loop can't be proven to be off"
    );
    verb->add_option("--root", arguments->root)->hidden();  // a planted /proc and /etc, for tests
    verb->add_flag("--json", arguments->json, "Print one line of JSON");
    verb->footer(
        "Run it as root, with the tap's program running and the agent stopped. The command\n"
        "writes a test pour (no beer, no money) and watches whether an old sync loop takes it.\n"
        "Then it adds the journal to agent.toml, makes the service run as the journal's owner,\n"
        "and enables the service (docs/handover.md).\n"
        "It is safe to run again.\n"
        "Examples:\n"
        "  sudo tapline-agent journal handover --check /home/tap/local_journal.db\n"
        "  sudo tapline-agent journal handover /home/tap/local_journal.db\n"
        "Exit codes: 0 handed over, or all good with --check; 1 a person has to act, 2 usage,\n"
        "3 refused, 5 the journal or the disk needs attention."
    );
    verb->callback(verb_callback(arguments, exit_code, hand_over));
}

}  // namespace tapline::cli
