// `tapline-agent record`.
#include <chrono>
#include <csignal>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/journal/pours/test_pour.hpp"
#include "agent/journal/reading.hpp"
#include "agent/service/settings.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::cli {

namespace {

using namespace std::chrono_literals;

constexpr std::chrono::milliseconds between_looks = 100ms;
constexpr std::int64_t longest_wait_s = 600;
constexpr std::int64_t highest_tap = INT32_MAX;
constexpr int not_there_yet = 1;

struct RecordArguments {
    service::Flags flags;
    std::optional<std::int64_t> tap;
    std::int64_t wait_s = 10;
    bool json = false;
};

/// How far it came.
struct Outcome {
    journal::TestPour pour;
    std::int64_t tap = 0;
    bool acked = false;
    bool taken = false;  ///< by an agent, before the wait was over
    std::string status;
    std::chrono::milliseconds waited{0};
};

volatile std::sig_atomic_t interrupted = 0;

/// Ctrl-C, or the end of the ssh session: a pour that stays `new` would close the tap.
void heed_signals() {
    struct sigaction action {};

    action.sa_handler = [](int) { interrupted = 1; };
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
        ::sigaction(number, &action, nullptr);
    }
}

std::string journal_of(const service::Settings& settings) {
    if (settings.journals.size() == 1) {
        return settings.journals.front();
    }
    const bool none = settings.journals.empty();
    throw Error(
        ErrorKind::usage,
        none ? "no_journal" : "several_journals",
        none ? "no journal is named" : "the settings name several journals",
        "choose one with --journal FILE"
    );
}

Outcome wait_for(journal::TestPours& pours, Outcome outcome, std::chrono::seconds wait) {
    const auto begin = std::chrono::steady_clock::now();
    const auto passed = [begin] {
        return std::chrono::duration_cast<std::chrono::milliseconds>(
            std::chrono::steady_clock::now() - begin
        );
    };
    while (true) {
        outcome.acked = pours.acked(outcome.pour.seq);
        outcome.status = pours.status(outcome.pour.seq);
        outcome.waited = passed();
        if (outcome.acked || outcome.waited >= wait || interrupted != 0) {
            break;
        }
        std::this_thread::sleep_for(between_looks);
    }
    outcome.taken = outcome.status != "new";
    if (!outcome.taken) {
        pours.hold(outcome.pour.seq);
        outcome.status = pours.status(outcome.pour.seq);
    }
    return outcome;
}

const char* words_for(const Outcome& outcome) {
    if (outcome.acked) {
        return "Central has the test pour, so this tap's pours get through. Nobody is charged for "
               "a test pour, and no beer is counted.";
    }
    if (outcome.taken) {
        return "The agent has the test pour, but central hasn't confirmed it yet. The agent will "
               "send it automatically. See `tapline-agent status`.";
    }
    return "No agent picked up the test pour in time. The pour is now marked `held`, so that the "
           "tap can keep pouring. It will be sent when the agent runs. See `tapline-agent status`.";
}

void print_record(const std::string& file, const Outcome& outcome, bool as_json) {
    const auto* next = words_for(outcome);
    if (as_json) {
        print_json(
            {{"journal", file},
             {"client_tx_id", outcome.pour.client_tx_id},
             {"seq", outcome.pour.seq},
             {"tap", outcome.tap},
             {"status", outcome.status},
             {"acked", outcome.acked},
             {"taken_by_agent", outcome.taken},
             {"waited_ms", outcome.waited.count()},
             {"what_it_means", next}}
        );
        return;
    }
    print_safely(
        "{}: test pour {} of tap {} ({}); status after {:.1f} s: {}\n  {}\n",
        file,
        outcome.pour.seq,
        outcome.tap,
        outcome.pour.client_tx_id,
        static_cast<double>(outcome.waited.count()) / 1000,
        outcome.status,
        next
    );
}

int record(const RecordArguments& arguments) {
    const auto settings = settings_with_warnings(arguments.flags);
    const auto file = journal_of(settings);
    auto reading = journal::open_for_reading(file);
    journal::TestPours pours(reading.database);
    Outcome outcome;
    pours.hold_leftovers();
    outcome.tap = arguments.tap ? *arguments.tap : pours.usual_tap();
    heed_signals();
    outcome.pour = pours.write(outcome.tap);
    test_stop_at("record.written");
    outcome = wait_for(pours, std::move(outcome), std::chrono::seconds(arguments.wait_s));
    print_record(file, outcome, arguments.json);
    return outcome.acked ? 0 : not_there_yet;
}

}  // namespace

void add_record_verb(Command& app, int& exit_code) {
    auto arguments = std::make_shared<RecordArguments>();
    auto* verb = app.add_subcommand(
        "record", "Write a test pour without beer or money, and see whether central gets it"
    );
    verb->add_option(
            "--journal", arguments->flags.journals, "The journal (default: from the settings)"
    )
        ->type_name("FILE");
    add_config_flag(*verb, arguments->flags);
    verb->add_option("--tap", arguments->tap, "The tap number (default: that of the newest pour)")
        ->in_range(std::int64_t{0}, highest_tap);
    verb->add_option("--timeout", arguments->wait_s, "How long to wait for central (default 10)")
        ->duration(std::chrono::seconds(1))
        ->in_range(std::int64_t{0}, longest_wait_s);
    verb->add_flag("--json", arguments->json, "Print one JSON object");
    verb->footer(
        {.examples =
             {"sudo tapline-agent record --journal /var/lib/tap/local_journal.db --timeout 30"},
         .notes = "The pour is marked (card tapline-test, 0 ml): central keeps it for the record "
                  "and nobody is charged. Like every pour it stays in the journal. Run it as root "
                  "or as the journal's owner.\nExit codes: 0 central has it, 1 the wait timed out, "
                  "2 usage, 3 not adopted, 4 another process is writing, 5 disk error."}
    );
    verb->callback(verb_callback(arguments, exit_code, record));
}

}  // namespace tapline::cli
