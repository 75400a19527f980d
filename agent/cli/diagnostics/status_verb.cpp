#include <algorithm>
#include <chrono>
#include <cstdio>
#include <memory>
#include <optional>

#include <fmt/format.h>

#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/cli/support/print_safely.hpp"
#include "agent/cli/support/settings_flags.hpp"
#include "agent/doctor/agent_problems.hpp"
#include "agent/doctor/device_status.hpp"
#include "agent/doctor/problems.hpp"
#include "agent/journal/schema/drift_log.hpp"
#include "agent/own_table/location.hpp"
#include "agent/service/living.hpp"
#include "agent/service/settings.hpp"
#include "agent/sync/attempt_json.hpp"
#include "common/command_line.hpp"
#include "common/counted.hpp"
#include "common/error.hpp"
#include "common/json_mapping.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/system/terminal.hpp"
#include "common/text_table.hpp"

namespace tapline::cli {

namespace {

using doctor::JournalStatus;
using doctor::JournalSummary;
using nlohmann::json;

struct StatusArguments {
    service::Flags flags;
    std::string root = "/";
    bool json = false;
    int watch_s = 0;  ///< 0: once
};

json time_or_null(const std::optional<UtcTime>& time) {
    return time ? json(format_utc(*time)) : json(nullptr);
}

json problems_json(const doctor::Report& problems) {
    json list = json::array();
    for (const auto& problem : problems) {
        list.push_back({
            {"code", problem.id},
            {"severity", severity_name(doctor::severity_of(problem))},
            {"subject", problem.subject},
            {"text", problem.measured},
            {"what_to_do", problem.what_to_do},
        });
    }
    return list;
}

json line_json(const JournalStatus& line, const JournalSummary& summary) {
    json out = {
        {"file", line.file},
        {"state", line.state},
        {"running", line.running.has_value()},
        {"what_to_do", summary.what_to_do},
        {"trouble", summary.trouble},
    };
    if (line.facts) {
        out["journal_id"] = line.facts->identity.journal_id;
        out["epoch"] = line.facts->identity.epoch;
        out["revision"] = line.facts->identity.revision;
        const auto& user_revision = line.facts->user_revision;
        out["user_revision"] = user_revision.empty() ? json(nullptr) : json(user_revision);
        out["revision_order"] = line.revision_order();
        out["drift"] = line.facts->drift;
        out["oversized_pours"] = line.facts->oversized.count;
        out["acked_through"] = line.facts->identity.acked_through;
        out["max_seq"] = line.facts->max_seq;
        out["depth"] = line.facts->depth;
        out["depth_exact"] = line.facts->depth_exact;
        out["oldest_recorded_at"] = line.facts->oldest_recorded_at;
        out["free_bytes"] = line.facts->free_bytes;
        out["room"] = sync::name_of(line.room);
        out["read_only"] = line.facts->read_only;
        out["pruned_through"] = line.facts->identity.pruned_through;
    }
    if (line.running) {
        out["last_ack"] = time_or_null(line.running->last_ack);
        out["days_left"] = line.running->days_left;
        out["last_error"] = line.running->last_error;
        out["last_error_at"] = time_or_null(line.running->last_error_at);
        out["next_try"] = time_or_null(line.running->next_try);
        out["hold_reason"] = line.running->hold_reason;
        out["clock_ahead_ms"] = line.running->clock_ahead_ms;
        out["acked_pours"] = line.running->acked_pours;
        out["quarantined_pours"] = line.running->quarantine_waiting.value_or(
            line.facts ? line.facts->quarantine_marks : line.running->quarantined_pours
        );
    }
    return out;
}

void print_field(const char* name, const std::string& value) {
    if (!value.empty()) {
        print_safely("{}", fit_to_terminal(TextTable({{"", 12}, {}}, 2).row(name, value)));
    }
}

std::string time_or(const std::optional<UtcTime>& time, const char* otherwise) {
    return time ? age_text((system_clock().now_utc() - *time).count() / 1'000) : otherwise;
}

std::string free_space(const JournalStatus& line) {
    auto text = fmt::format("{} MiB", line.facts->free_bytes / (1024 * 1024));
    if (line.running && line.running->days_left) {
        text += fmt::format(", about {} of pours", counted(*line.running->days_left, "day"));
    }
    if (line.room != sync::Room::ample) {
        text += fmt::format(" ({}): {}", sync::name_of(line.room), sync::what_to_do(line.room));
    }
    return text;
}

void print_line(const JournalStatus& line) {
    print_safely("{}\n", own_table::program_file_of(line.file).string());
    print_field("journal", own_table::is_connected(line.file) ? line.file : "");
    const auto state = sync::state_named(line.state);
    std::string words(state ? sync::description_of(*state) : std::string_view(line.state));
    std::ranges::replace(words, '_', ' ');
    print_field("state", words);
    if (line.facts) {
        const auto& facts = *line.facts;
        print_field(
            "revision",
            facts.identity.revision +
                (facts.user_revision.empty() ? "" : " + " + facts.user_revision)
        );
        if (const auto outcome = line.revision_order()) {
            print_field("last order", sync::describe(*outcome));
        }
        if (!facts.drift.empty()) {
            print_field("drift", fmt::format("{}. {}", facts.drift, journal::drift_advice));
        }
        const auto oldest = facts.oldest_recorded_at
                                ? fmt::format(", the oldest from {}", *facts.oldest_recorded_at)
                                : "";
        print_field(
            "waiting",
            fmt::format(
                "{}{}{}",
                facts.depth_exact ? "" : "about ",
                counted(facts.depth, "pour"),
                facts.depth > 0 ? oldest : ""
            )
        );
        print_field("free space", free_space(line));
    }
    if (line.running) {
        const auto& running = *line.running;
        print_field("last sent", time_or(running.last_ack, "none since the agent started"));
        if (!running.last_error.empty()) {
            print_field(
                "last error",
                fmt::format("{}: {}", time_or(running.last_error_at, "earlier"), running.last_error)
            );
        }
        print_field("next try", time_or(running.next_try, ""));
        print_field("hold", running.hold_reason);
    }
}

void print_summary(const JournalSummary& summary) {
    for (const auto& problem : summary.urgent) {
        const bool first = &problem == &summary.urgent.front();
        print_field(
            "trouble", problem.measured + (problem.id == "status" ? "" : " [" + problem.id + "]")
        );
        print_field("what to do", first ? summary.what_to_do : problem.what_to_do);
    }
    if (summary.urgent.empty()) {
        const char* nothing =
            summary.warnings.empty() ? "nothing" : "nothing urgent, but see the warnings";
        print_field("what to do", summary.what_to_do.empty() ? nothing : summary.what_to_do);
    }
    for (const auto& problem : summary.warnings) {
        // The field `drift` has already shown this one.
        if (problem.id != "schema_drift") {
            print_field("warning", fmt::format("{} [{}]", problem.measured, problem.id));
            print_field("", problem.what_to_do);
        }
    }
}

/// Agents that keep their old settings because the new ones are no good.
json tell_refused(const std::vector<service::AgentStatus>& agents, bool as_json) {
    json refused = json::array();
    for (const auto& agent : agents) {
        if (agent.refused_settings.empty()) {
            continue;
        }
        refused.push_back({{"name", agent.name}, {"why", agent.refused_settings}});
        if (!as_json) {
            print_safely("{}\n", agent.name);
            print_field("settings", "the new settings were refused: " + agent.refused_settings);
            print_field("what to do", doctor::refused_settings_advice);
        }
    }
    return refused;
}

/// What this verb couldn't read of the settings; the agent may run with older ones.
json tell_troubles(const std::vector<Error>& troubles, bool as_json) {
    json told = json::array();
    for (const auto& trouble : troubles) {
        told.push_back({{"why", trouble.what()}, {"what_to_do", trouble.hint()}});
        if (!as_json) {
            print_safely("{}\n", trouble.what());
            print_field("what to do", trouble.hint());
        }
    }
    return told;
}

double per(std::int64_t amount, std::int64_t pieces) {
    return pieces > 0 ? static_cast<double>(amount) / static_cast<double>(pieces) : 0;
}

/// What the agents have cost the card since they started.
json tell_wear(const std::vector<service::AgentStatus>& agents, bool as_json) {
    constexpr double ms_per_hour = 3'600'000;
    json told = json::array();
    for (const auto& agent : agents) {
        const auto& wear = agent.wear;
        const double bytes_per_hour = per(wear.idle_bytes, wear.idle_ms) * ms_per_hour;
        const double syncs_per_hour = per(wear.idle_syncs, wear.idle_ms) * ms_per_hour;
        told.push_back({
            {"name", agent.name},
            {"pours", wear.pours},
            {"bytes_per_pour", per(wear.busy_bytes, wear.pours)},
            {"syncs_per_pour", per(wear.busy_syncs, wear.pours)},
            {"idle_s", wear.idle_ms / 1'000},
            {"bytes_per_idle_hour", bytes_per_hour},
            {"syncs_per_idle_hour", syncs_per_hour},
        });
        // What the agent writes at its start would dominate the average of fewer pours.
        constexpr int min_pours = 20;
        if (!as_json && wear.pours >= min_pours) {
            print_safely("{}\n", agent.name);
            print_field(
                "SD card",
                fmt::format(
                    "the agent writes {:.1f} KB for each pour",
                    per(wear.busy_bytes, wear.pours) / 1'000
                )
            );
        }
    }
    return told;
}

/// Returns the journals of the settings, or else those of the running agents.
std::vector<std::string> journals_to_show(
    const service::ReadableSettings& readable, const std::vector<service::AgentStatus>& agents
) {
    const auto& [settings, troubles] = readable;
    std::vector<std::string> files = settings.journals;
    for (const auto& agent : agents) {
        for (const auto& journal : agent.journals) {
            if (settings.journals.empty()) {
                files.push_back(journal.file);
            }
        }
    }
    if (files.empty() && !troubles.empty()) {
        throw troubles.front();
    }
    if (files.empty()) {
        throw Error(
            ErrorKind::usage,
            "no_journal",
            "no journal is named, and no running agent was found",
            "Give --journal FILE. On a new machine, run `sudo tapline-agent setup "
            "https://CENTRAL:PORT`."
        );
    }
    return files;
}

json report_certificates(const std::vector<service::AgentStatus>& agents, bool as_json) {
    json certificates = json::array();
    for (const auto& agent : agents) {
        if (agent.certificate_until.empty()) {
            continue;
        }
        certificates.push_back({{"name", agent.name}, {"until", agent.certificate_until}});
        if (!as_json) {
            print_safely("{}\n", agent.central);
            print_field("enrolled as", agent.name);
            print_field("certificate", "until " + agent.certificate_until);
        }
    }
    return certificates;
}

void print_verdict(const doctor::Report& problems, const doctor::Report& unchecked) {
    const auto critical =
        std::ranges::count(problems, ProblemSeverity::critical, doctor::severity_of);
    const auto warnings =
        std::ranges::count(problems, ProblemSeverity::warning, doctor::severity_of);
    fmt::print("{}", verdict_line(critical, warnings, std::ssize(unchecked)));
}

/// Lists the checks that have no result, with the reason.
json report_unchecked(const doctor::Report& unchecked, bool as_json) {
    json list = json::array();
    for (const auto& check : unchecked) {
        list.push_back({{"code", check.id}, {"subject", check.subject}, {"text", check.measured}});
        if (!as_json) {
            print_field("not checked", fmt::format("{} [{}]", check.measured, check.id));
        }
    }
    return list;
}

int status(const StatusArguments& arguments) {
    const doctor::Scope scope{doctor::Look(arguments.root), arguments.flags, process_environment()};
    auto readable = service::readable_settings(scope.flags, scope.environment);
    auto& [settings, troubles] = readable;
    const auto agents = service::living_agents(settings.status_file, scope.environment);
    settings.journals = journals_to_show(readable, agents);
    std::vector<JournalStatus> journals;
    doctor::Report checks{doctor::check_settings(troubles, agents)};
    const bool bad_settings = checks.front().verdict == doctor::Verdict::fail;
    for (const auto& file : settings.journals) {
        journals.push_back(doctor::inspect_journal(scope.look, file, settings, agents));
        std::ranges::copy(journals.back().checks, std::back_inserter(checks));
    }
    std::ranges::move(doctor::check_serving(scope, settings.journals), std::back_inserter(checks));
    checks = doctor::add_quick_checks(scope, settings, std::move(checks));
    const auto problems = doctor::problems_of(checks);
    const auto unchecked = doctor::unchecked_of(checks);
    if (!arguments.json) {
        print_verdict(problems, unchecked);
    }
    const int worst = doctor::status_exit_code(problems);
    json lines = json::array();
    for (const auto& line : journals) {
        auto summary = doctor::summarize(line, problems);
        if (!troubles.empty() && line.state == "stopped" && summary.trouble.empty()) {
            summary.what_to_do.insert(0, "first fix the settings, as described below; then ");
        } else if (bad_settings && summary.what_to_do.empty()) {
            summary.what_to_do = "fix the settings, as described below";
        }
        if (arguments.json) {
            lines.push_back(line_json(line, summary));
        } else {
            print_line(line);
            print_summary(summary);
        }
    }
    const json not_checked = report_unchecked(unchecked, arguments.json);
    const json refused = tell_refused(agents, arguments.json);
    const json unreadable = tell_troubles(troubles, arguments.json);
    const json wear = tell_wear(agents, arguments.json);
    const json certificates = report_certificates(agents, arguments.json);
    if (arguments.json) {
        print_json(
            {{"journals", lines},
             {"problems", problems_json(problems)},
             {"not_checked", not_checked},
             {"certificates", certificates},
             {"refused_settings", refused},
             {"settings_troubles", unreadable},
             {"wear", wear},
             {"exit_code", worst}}
        );
    }
    return worst;
}

int watch(const StatusArguments& arguments) {
    int worst = 0;
    watch_output(std::chrono::seconds(arguments.watch_s), arguments.json, [&] {
        worst = status(arguments);
    });
    return worst;
}

}  // namespace

void add_status_verb(Command& app, int& exit_code) {
    auto arguments = std::make_shared<StatusArguments>();
    auto* verb = app.add_subcommand(
        "status", "Show the state of this machine's journals and what to do next"
    );
    verb->add_option(
            "--journal",
            arguments->flags.journals,
            "Journal file (default: from the settings or the running agent)"
    )
        ->type_name("FILE");
    add_config_flag(*verb, arguments->flags);
    verb->add_option(
            "--status-file", arguments->flags.status_file, "The status file given to `run`, if any"
    )
        ->type_name("FILE");
    verb->add_option("--root", arguments->root)->hidden();  // as for the doctor
    verb->add_flag("--json", arguments->json, "Print one line of JSON");
    verb->add_option(
            "--watch", arguments->watch_s, "Refresh interval (default 2); stop with Ctrl-C"
    )
        ->duration(std::chrono::seconds(1))
        ->value_if_bare("2")
        ->in_range(1, 3600);
    verb->footer(
        {.examples = {"tapline-agent status --journal /var/lib/tap/journal.db"},
         .notes = "Works without the agent and without central. Run it as the journal's owner or "
                  "as root.\nExit codes: 0 all is well, 2 usage, 4 central can't be reached, 5 "
                  "somebody has to act."}
    );
    verb->callback([arguments, &exit_code] {
        exit_code = run_verb(arguments->json, [&] {
            return arguments->watch_s > 0 ? watch(*arguments) : status(*arguments);
        });
    });
}

}  // namespace tapline::cli
