// Runs `enroll`, `journal adopt` and `journal handover`. Each recognises its own finished work, so
// this command keeps no state.
#include <filesystem>
#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/cli/enroll_verb.hpp"
#include "agent/cli/journal/journal_adopt.hpp"
#include "agent/cli/journal/journal_handover.hpp"
#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/doctor/tap_program.hpp"
#include "agent/handover/example.hpp"
#include "agent/journal/file/new_file.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/own_table/location.hpp"
#include "agent/service/living.hpp"
#include "common/strings.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::cli {

namespace {

constexpr const char* insert_statement =
    "INSERT INTO pours (client_tx_id, card_uid, tap_id, volume_ml, duration_ms) VALUES (?, ?, ?, "
    "?, ?)";

struct SetupArguments {
    EnrollArguments enroll;
    AdoptArguments adopt;
    HandoverArguments handover;
    std::string user;  ///< for whom the journal is created; empty if the program has one
    bool json = false;
};

std::string choose_journal(
    const HandoverArguments& arguments, const service::Settings& settings, bool creates
) {
    if (!arguments.order.journal.empty()) {
        return arguments.order.journal;
    }
    auto journals = doctor::find_tap_journals(doctor::Look(arguments.root));
    if (journals.empty()) {
        journals = settings.journals;
    }
    if (journals.size() == 1) {
        return journals.front();
    }
    if (journals.empty() && creates) {
        return doctor::Look(arguments.root).at(handover::default_new_journal);
    }
    const std::string hint = "Name the journal: tapline-agent setup URL /path/to/local_journal.db";
    if (journals.empty()) {
        throw Error(
            ErrorKind::usage,
            "no_journal",
            "no running tap program with a journal was found",
            "For a new program, add --user with the name of its user, and a journal is created. "
            "Otherwise start the program. " +
                hint
        );
    }
    throw Error(
        ErrorKind::usage,
        "several_journals",
        "this machine has several journals: " + first_few(journals, 5),
        hint
    );
}

/// The agent would send to the address in its settings, wherever it is enrolled.
void require_same_central(const std::string& url, const service::Settings& settings) {
    if (!settings.central.empty() &&
        doctor::shown_url(settings.central) != doctor::shown_url(url)) {
        throw Error(
            ErrorKind::refused,
            "other_central",
            fmt::format("this device is set up for {}", settings.central),
            "Give that address. To move the device, remove `central` from agent.toml and run "
            "`tapline-agent enroll --again URL`."
        );
    }
}

int run_setup(const SetupArguments& given) {
    auto [enrolment, adoption, switchover, user, as_json] = given;
    enrolment.json = adoption.json = switchover.json = as_json;
    enrolment.flags = switchover.order.flags;
    adoption.writer_sql.config = enrolment.flags.config.value_or("");

    // Mistakes in the arguments must show before the token is used up.
    handover::require_root(doctor::Look(switchover.root));
    const auto settings = service::load_settings(enrolment.flags, process_environment(), false);
    require_same_central(enrolment.url, settings);
    adoption.file = switchover.order.journal = own_table::journal_of(
        choose_journal(switchover, settings, !user.empty()), settings.state_dir
    );
    own_table::open_state_dir(adoption.file);
    if (!user.empty()) {
        journal::check_new_file(adoption.file, user);
    } else if (std::error_code missing; !std::filesystem::is_regular_file(adoption.file, missing)) {
        throw Error(
            ErrorKind::usage,
            "no_such_file",
            fmt::format("{}: there is no such file", adoption.file),
            "Check the path: the tap's program creates its journal when it first starts. For "
            "a new program, add --user with the name of its user."
        );
    }

    nlohmann::json result{{"enroll", run_enroll(enrolment)}, {"adopt", nullptr}};
    test_stop_at("setup.enrolled");
    if (!user.empty()) {
        std::error_code ignored;
        adoption.is_new_file = !std::filesystem::exists(adoption.file, ignored);
        journal::create_new_file(adoption.file, user);
    }
    const auto agents = service::living_agents(settings.status_file, process_environment());
    const auto served = service::served_by(agents, adoption.file);
    if (!served || served->journal.state == sync::SyncState::not_adopted) {
        result["adopt"] = run_adopt(adoption);
    }
    test_stop_at("setup.adopted");
    const std::string config = enrolment.flags.config.value_or(
        process_environment()("TAPLINE_CONFIG").value_or(service::default_config)
    );
    if (handover::leave_example(doctor::Look(switchover.root), config, adoption.file) && !as_json) {
        print_safely("The example program is off, and central has all its pours.\n");
    }
    result.update(run_handover(switchover));
    if (!user.empty()) {
        result["insert"] = insert_statement;
    }
    if (as_json) {
        print_json(result);
    } else if (!user.empty()) {
        print_safely(
            "\nAs {}, your program opens {} and commits this after each pour:\n  {}\n"
            "The id is a new UUID. Card and duration may be NULL.\n",
            user,
            adoption.file,
            insert_statement
        );
    }
    return result.at("exit_code").get<int>();
}

}  // namespace

void add_setup_command(Command& app, int& exit_code) {
    const auto arguments = std::make_shared<SetupArguments>();
    arguments->adopt.keep_root = true;
    auto* command =
        app.add_subcommand("setup", "Enrol this device, adopt the tap's journal and hand it over");
    command->add_option("url", arguments->enroll.url, "central: https://HOST:PORT")->required();
    add_journal_file(
        *command,
        arguments->handover.order.journal,
        "The tap's journal (default: that of the running tap program)"
    )
        ->required(false);
    command
        ->add_option("--user", arguments->user, "Create a journal for a new program of this user")
        ->type_name("NAME");
    add_handover_options(*command, arguments->handover);
    add_pace_flags(*command, arguments->adopt.writer_stopped, arguments->adopt.in_steps);
    command
        ->add_option(
            "--writer-sql",
            arguments->adopt.writer_sql.file,
            "The tap program's SQL, as for `journal adopt`"
        )
        ->type_name("FILE");
    command->add_flag("--json", arguments->json, "Print one line of JSON");
    command->footer(
        {.examples =
             {"sudo tapline-agent setup https://central.example:8443",
              "sudo tapline-agent setup https://central.example:8443 --user pi",
              "sudo tapline-agent setup https://central.example:8443 --json <token.txt"},
         .notes = "Run it as root while the tap's program runs. It asks for the token that central "
                  "printed, or reads it from stdin. It restarts the tap's program between two "
                  "pours (docs/reference/handover.md). If it fails or is interrupted, run it "
                  "again.\nExit codes: 0 set up, 1 a person has to act, 2 usage, 3 refused, 4 "
                  "central can't be reached, 5 the journal or the disk needs attention."}
    );
    command->callback(verb_callback(arguments, exit_code, run_setup));
}

}  // namespace tapline::cli
