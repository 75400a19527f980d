// `tapline-agent doctor`.
#include <algorithm>
#include <memory>

#include <unistd.h>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/cli/diagnostics/report_schedule.hpp"
#include "agent/cli/diagnostics/report_trigger.hpp"
#include "agent/cli/support/check_output.hpp"
#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/doctor/doctor.hpp"
#include "agent/doctor/problems.hpp"
#include "agent/service/living.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

namespace {

constexpr std::int64_t longest_doctor_s = 3'600;

struct DoctorArguments {
    service::Flags flags;
    std::string root = "/";
    std::int64_t time_limit_s = doctor::usual_time_limit.count();
    std::int64_t quick_check_s = doctor::usual_quick_check.count();
    bool if_due = false;
    bool scheduled = false;
    bool verbose = false;
    bool json = false;
};

void print_findings(const doctor::Report& report) {
    std::string subject;
    for (const auto& check : report) {
        print_check(check, subject);
    }
}

int examine(const DoctorArguments& arguments) {
    const auto report = doctor::examine(
        {doctor::Look(arguments.root),
         arguments.flags,
         process_environment(),
         std::chrono::seconds(arguments.time_limit_s),
         std::chrono::seconds(arguments.quick_check_s)}
    );
    const int code = checks::exit_code_of(report);
    if (arguments.json) {
        print_json({{"checks", to_json(report)}, {"exit_code", code}});
    } else {
        // A file for somebody who helps, or a grep for one check, needs all of them.
        const bool shows_passed = arguments.verbose || ::isatty(STDOUT_FILENO) == 0;
        fmt::print("{}", checks::report_text(report, shows_passed));
    }
    return code;
}

/// Returns false if the report was skipped to spare a metered link.
bool send_report(const service::Settings& settings, const doctor::Troubles& troubles, bool if_due) {
    if (settings.idle_heartbeat.count() == 0) {
        doctor::send_findings(settings, troubles);
        return true;
    }
    const ReportSchedule schedule(troubles.problems, process_environment());
    if (if_due && !schedule.is_due()) {
        return false;
    }
    schedule.note_attempt();
    doctor::send_findings(settings, troubles);
    schedule.note_stored();
    return true;
}

struct ReportOutcome {
    doctor::Report troubles;
    bool sent = false;
};

ReportOutcome report_now(
    const doctor::Scope& scope, const service::Settings& settings, bool if_due
) {
    auto troubles = doctor::find_troubles(scope, doctor::check_serving(scope, settings.journals));
    const bool sent = send_report(settings, troubles, if_due);
    return {std::move(troubles.problems), sent};
}

ReportOutcome report_on_schedule(doctor::Scope scope, const service::Settings& settings) {
    // This is less than the timer's period, so that an idle tap's backend is probed at each run.
    constexpr std::chrono::seconds usual_backend_age{30};
    scope.backend_age = std::max(usual_backend_age, settings.idle_heartbeat);
    const auto serving = doctor::check_serving(scope, settings.journals);
    const RuntimeFile file("last-check", scope.environment);
    ReportTrigger trigger(file.read());
    // Otherwise central would still call the agent stopped for ten minutes after its start.
    auto watched = serving;
    if (service::living_agents(settings.status_file, scope.environment).empty()) {
        watched.push_back({"status", doctor::Verdict::fail, ""});
    }
    const auto decision = trigger.decide(watched, std::chrono::seconds(report_uptime_s()));
    // Without a memory, no later run could confirm a fault.
    if (file.write(trigger.save()) && decision == ReportTrigger::Decision::skip) {
        return {doctor::problems_of(serving), false};
    }
    auto troubles = doctor::find_troubles(scope, serving);
    const bool sent = send_report(settings, troubles, decision != ReportTrigger::Decision::news);
    trigger.note_stored();
    file.write(trigger.save());
    return {std::move(troubles.problems), sent};
}

int report_to_central(const DoctorArguments& arguments) {
    // A mistake in the settings is a finding, and doesn't stop the report.
    const auto settings =
        service::readable_settings(arguments.flags, process_environment()).settings;
    const doctor::Scope scope{doctor::Look(arguments.root), arguments.flags, process_environment()};
    const auto [troubles, sent] = arguments.scheduled
                                      ? report_on_schedule(scope, settings)
                                      : report_now(scope, settings, arguments.if_due);
    if (arguments.json) {
        print_json({{"checks", to_json(troubles)}, {"sent", sent}});
    } else {
        print_findings(troubles);
        print_safely(
            "{} Problems found: {}.\n",
            sent ? "Central has stored the report." : "No report is due.",
            troubles.size()
        );
    }
    return 0;
}

}  // namespace

void add_report_verb(Command& app, int& exit_code) {
    auto arguments = std::make_shared<DoctorArguments>();
    auto* verb = app.add_subcommand("report", "Send this machine's problems to central's page");
    add_settings_flags(*verb, arguments->flags);
    verb->add_option("--root", arguments->root)->hidden();  // as for the doctor
    verb->add_option(
            "--status-file", arguments->flags.status_file, "The status file given to `run`, if any"
    )
        ->type_name("FILE");
    verb->add_flag(
        "--if-due",
        arguments->if_due,
        "If heartbeat_s is set, skip a report that repeats a recent one"
    );
    verb->add_flag(
        "--scheduled",
        arguments->scheduled,
        "Check the backend and the tap's program; report if that changed or a report is due"
    );
    verb->add_flag("--json", arguments->json, "Print one line of JSON");
    verb->footer(
        {.examples = {"sudo tapline-agent report"},
         .notes = "Sends the findings of `status` and of the quick checks of `doctor`. A timer "
                  "runs it every minute with --scheduled.\nExit codes: 0 sent, 2 usage, 4 central "
                  "can't be reached or didn't store it."}
    );
    verb->callback(verb_callback(arguments, exit_code, report_to_central));
}

void add_doctor_verb(Command& app, int& exit_code) {
    auto arguments = std::make_shared<DoctorArguments>();
    auto* verb = app.add_subcommand("doctor", "Check this machine for problems and suggest fixes");
    add_settings_flags(*verb, arguments->flags);
    verb->add_option("--time-limit", arguments->time_limit_s, "Total time limit (default 60)")
        ->duration(std::chrono::seconds(1))
        ->in_range(std::int64_t{1}, longest_doctor_s);
    verb->add_option(
            "--quick-check",
            arguments->quick_check_s,
            "Time allowed for a journal's integrity check (default 4)"
    )
        ->duration(std::chrono::seconds(1))
        ->in_range(std::int64_t{0}, longest_doctor_s);
    verb->add_option("--root", arguments->root)->hidden();  // a planted /proc and /sys, for tests
    verb->add_flag("-v,--verbose", arguments->verbose, "Also list the checks that passed");
    verb->add_flag("--json", arguments->json, "Print one line of JSON");
    verb->footer(
        {.examples = {"sudo tapline-agent doctor --journal /var/lib/tap/journal.db"},
         .notes = "Works without the agent and without a network; changes nothing. Run it as root "
                  "for full results. A check that hangs is a problem. One that --time-limit cuts "
                  "off reports `unknown`.\nExit codes: 0 healthy, 1 a warning, 2 usage, 5 "
                  "something has failed."}
    );
    add_doctor_bench(*verb, exit_code);
    verb->callback([arguments, verb, &exit_code] {
        if (verb->got_subcommand()) {
            return;
        }
        exit_code = run_verb(arguments->json, [&] { return examine(*arguments); });
    });
}

}  // namespace tapline::cli
