#include "agent/doctor/doctor.hpp"

#include <algorithm>
#include <array>
#include <iterator>

#include "agent/doctor/agent_problems.hpp"
#include "agent/doctor/device_status.hpp"
#include "agent/doctor/looks.hpp"
#include "agent/doctor/problems.hpp"
#include "agent/service/living.hpp"

namespace tapline::doctor {

namespace {

service::Settings settings_of(const Scope& scope, Report& report) {
    const auto readable = service::readable_settings(scope.flags, scope.environment);
    const auto agents = service::living_agents(readable.settings.status_file, scope.environment);
    report.push_back(check_settings(readable.troubles, agents));
    return readable.settings;
}

std::vector<Group> groups_of(const Scope& scope, const service::Settings& settings) {
    auto groups = machine_groups(scope.look);
    groups.insert(
        groups.end(),
        {network_group(scope.look, settings.central),
         name_group(settings),
         identity_group(settings),
         central_group(settings),
         stray_group(scope.look, settings.journals, sent_journals(scope.flags, scope.environment))}
    );
    std::ranges::move(serving_groups(scope, settings.journals), std::back_inserter(groups));
    for (const auto& journal : settings.journals) {
        groups.push_back(storage_group(journal));
        groups.push_back(wal_group(scope.look, journal));
        groups.push_back(lock_group(scope.look, journal));
        groups.push_back(journal_group(journal, scope.quick_check));
        groups.push_back(writer_group(scope.look, journal));
        groups.push_back(old_loop_group(scope.look, settings, journal));
        groups.push_back(sender_group(scope.look, settings, journal));
        groups.push_back(versions_group(settings, journal, NewJournal::not_asked));
        groups.push_back(status_group(scope.look, settings, journal));
    }
    return groups;
}

}  // namespace

std::vector<Group> machine_groups(const Look& look) {
    return {
        memory_group(look),
        heat_and_power_group(look),
        clock_group(look),
        card_group(look),
        service_group(look)};
}

void look_at_all(const Scope& scope, const std::vector<Group>& groups, Report& report) {
    const auto end = std::chrono::steady_clock::now() + scope.time_limit;
    for (const auto& group : groups) {
        for (auto& check : look_at(group, report, end)) {
            if (check.code == check_failed_code) {
                check.verdict = Verdict::warn;
                check.measured.insert(0, "the check couldn't run: ");
                check.what_to_do = problem_remedy(check_failed_code);
            }
            report.push_back(std::move(check));
        }
    }
}

Report examine(const Scope& scope) {
    Report report;
    const auto settings = settings_of(scope, report);
    const auto groups = groups_of(scope, settings);
    look_at_all(scope, groups, report);
    std::vector<std::string_view> ids{"settings"};
    for (const auto& group : groups) {
        std::ranges::copy(group.ids, std::back_inserter(ids));
    }
    return doctor_rows(report, ids);
}

Report check_serving(const Scope& scope, const std::vector<std::string>& journals) {
    Report report;
    look_at_all(scope, serving_groups(scope, journals), report);
    return report;
}

Troubles find_troubles(const Scope& scope, const Report& serving) {
    constexpr std::array<std::string_view, 4> known_to_central{
        "pending", "quarantined", "clock_offset", "central_reachable"};
    Report report = serving;
    const auto settings = settings_of(scope, report);
    for (const auto& journal : settings.journals) {
        look_at_all(scope, {status_group(scope.look, settings, journal)}, report);
    }
    report = add_quick_checks(scope, settings, std::move(report));
    Report problems = problems_of(report);
    std::erase_if(problems, [&](const Check& check) {
        return std::ranges::contains(known_to_central, check.id);
    });
    return {problems, unchecked_of(report).empty()};
}

}  // namespace tapline::doctor
