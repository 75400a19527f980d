#include "agent/doctor/doctor.hpp"

#include <algorithm>
#include <array>
#include <iterator>

#include "agent/doctor/device_status.hpp"
#include "agent/doctor/looks.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::doctor {

namespace {

service::Settings settings_of(const Scope& scope, Report& report) {
    const auto [settings, troubles] = service::readable_settings(scope.flags, scope.environment);
    if (troubles.empty()) {
        report.push_back({"settings", Verdict::ok, "readable", "", ""});
        return settings;
    }
    std::vector<std::string> problems;
    for (const auto& trouble : troubles) {
        problems.emplace_back(trouble.what());
    }
    report.push_back(
        {"settings", Verdict::fail, joined(problems, "; "), troubles.front().hint(), ""}
    );
    return settings;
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
    for (const auto& journal : settings.journals) {
        groups.push_back(storage_group(journal));
        groups.push_back(wal_group(scope.look, journal));
        groups.push_back(pouring_group(scope.look, settings, journal));
        groups.push_back(journal_group(journal, scope.quick_check, settings.status_file));
        groups.push_back(writer_group(scope.look, journal));
        groups.push_back(old_loop_group(scope.look, settings, journal));
        groups.push_back(sender_group(scope.look, settings, journal));
        groups.push_back(versions_group(settings, journal, NewJournal::not_asked));
        groups.push_back(sending_group(scope.look, settings, journal));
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
        std::ranges::move(look_at(group, report, end), std::back_inserter(report));
    }
}

Report examine(const Scope& scope) {
    Report report;
    const auto settings = settings_of(scope, report);
    look_at_all(scope, groups_of(scope, settings), report);
    return report;
}

Report find_troubles(const Scope& scope) {
    constexpr std::array<std::string_view, 4> known_to_central{
        "pending", "quarantined", "clock_offset", "central_reachable"};
    Report report;
    const auto settings = settings_of(scope, report);
    for (const auto& journal : settings.journals) {
        look_at_all(scope, {status_group(scope.look, settings, journal)}, report);
    }
    report = list_problems(scope, settings, std::move(report));
    std::erase_if(report, [&](const Check& check) { return has_item(known_to_central, check.id); });
    return report;
}

}  // namespace tapline::doctor
