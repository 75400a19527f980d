#include "agent/doctor/device_status.hpp"

#include <algorithm>
#include <array>
#include <iterator>

#include "agent/doctor/looks.hpp"
#include "agent/service/living.hpp"
#include "common/strings.hpp"

namespace tapline::doctor {

namespace {

/// This suffices for a small journal. The agent and `doctor` check a large one.
constexpr std::chrono::milliseconds status_integrity_limit{250};

/// The journal's state already expresses these.
constexpr std::array<std::string_view, 3> state_codes{"agent_state", "central_reachable", "status"};
/// These concern charging, so they are shown first even as warnings.
constexpr std::array<std::string_view, 5> charging_codes{
    "quarantined", "second_sender", "clock_offset", "certificate_renewal", "certificate_dates"};

/// The agent may have been started with other flags than this command.
void use_agent_settings(service::Settings& settings, const Environment& environment) {
    for (const auto& agent : service::living_agents(settings.status_file, environment)) {
        const bool serves = std::ranges::any_of(settings.journals, [&](const std::string& file) {
            return service::served_by({agent}, file).has_value();
        });
        if (serves && !agent.state_dir.empty()) {
            settings.state_dir = agent.state_dir;
            settings.central = agent.central;
        }
    }
}

std::vector<Group> quick_groups(const Scope& scope, const service::Settings& settings, bool away) {
    const auto agents = service::living_agents(settings.status_file, scope.environment);
    std::vector<Group> groups;
    for (const auto& file : settings.journals) {
        groups.push_back(storage_group(file));
        groups.push_back(wal_group(scope.look, file));
        // A running agent watches the locks itself, and can tell a busy tap from a stuck one.
        if (!service::served_by(agents, file)) {
            groups.push_back(lock_group(scope.look, file));
        }
        groups.push_back(journal_group(file, status_integrity_limit));
        groups.push_back(sender_group(scope.look, settings, file));
    }
    groups.push_back(identity_group(settings));
    if (away) {
        groups.push_back(network_group(scope.look, settings.central));
    }
    std::ranges::move(machine_groups(scope.look), std::back_inserter(groups));
    groups.push_back(
        stray_group(scope.look, settings.journals, sent_journals(scope.flags, scope.environment))
    );
    return groups;
}

}  // namespace

Report add_quick_checks(const Scope& scope, service::Settings settings, Report checks) {
    use_agent_settings(settings, scope.environment);
    const bool away = std::ranges::any_of(checks, [](const Check& check) {
        return check.id == "central_reachable";
    });
    Report quick;
    look_at_all(scope, quick_groups(scope, settings, away), quick);
    std::ranges::move(quick, std::back_inserter(checks));
    return checks;
}

JournalSummary summarize(const JournalStatus& status, const Report& problems) {
    JournalSummary summary;
    std::vector<std::string> troubles;
    for (const auto& problem : problems) {
        const auto severity = severity_of(problem);
        const bool concerned =
            problem.subject.empty() || problem.subject == status.file || problem.id == "backend";
        // The settings are shown apart from the journals.
        if (!concerned || severity == ProblemSeverity::notice || problem.id == "settings") {
            continue;
        }
        if (severity != ProblemSeverity::critical &&
            !std::ranges::contains(charging_codes, problem.id)) {
            summary.warnings.push_back(problem);
            continue;
        }
        summary.urgent.push_back(problem);
        if (!std::ranges::contains(state_codes, problem.id)) {
            troubles.push_back(problem.measured);
        }
    }
    summary.trouble = joined(troubles, "; ");
    summary.what_to_do = summary.urgent.empty() ? status.note : summary.urgent.front().what_to_do;
    return summary;
}

}  // namespace tapline::doctor
