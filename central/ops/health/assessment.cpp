#include "central/ops/health/assessment.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "central/ops/health/check_results.hpp"
#include "central/ops/health/server_problems.hpp"
#include "common/strings.hpp"

namespace tapline::health {

namespace {

/// A silent central is a problem of its own, which its last results would only repeat.
std::vector<CheckResult> current_results(const State& state) {
    const std::vector<Central> running = running_centrals(state);
    std::vector<CheckResult> results = state.checks;
    std::erase_if(results, [&running](const CheckResult& result) {
        return result.check.id == activity_check ||
               (!result.source.empty() &&
                std::ranges::find(running, result.source, &Central::name) == running.end());
    });
    return results;
}

bool has_expired(const CheckResult& result, When now) {
    return result.expires.known() && result.expires.utc_s < now.utc_s;
}

}  // namespace

std::vector<std::string> accepted_names(const State& state) {
    std::vector<std::string> names = state.policy.accepted;
    for (const Central& central : running_centrals(state)) {
        for (const auto& name : split_at(central.accepted_problems, ',')) {
            names.emplace_back(name);
        }
    }
    return names;
}

std::vector<std::string> remove_accepted(
    const std::vector<std::string>& accepted, std::vector<Problem>& problems
) {
    std::set<std::string> codes;
    std::erase_if(problems, [&](const Problem& problem) {
        const bool is_accepted = severity_of(problem) != ProblemSeverity::critical &&
                                 (std::ranges::contains(accepted, problem.kind) ||
                                  std::ranges::contains(accepted, code_of(problem)));
        if (is_accepted) {
            codes.emplace(code_of(problem));
        }
        return is_accepted;
    });
    return {codes.begin(), codes.end()};
}

std::vector<Problem> DeviceRules::open_problems_of(const Device& device) const {
    std::vector<Problem> problems = problems_of(device, now_, is_blocked_);
    remove_accepted(accepted_, problems);
    return problems;
}

const checks::Check* last_run_of_backup_unit(const State& state) {
    for (const CheckResult& result : state.checks) {
        if (result.check.id == backup_unit_check) {
            return &result.check;
        }
    }
    return nullptr;
}

bool has_backup_unit(const State& state) {
    return last_run_of_backup_unit(state) != nullptr ||
           std::ranges::any_of(current_results(state), [](const CheckResult& result) {
               return result.check.id == "units" && result.check.verdict != checks::Verdict::skip;
           });
}

void add_stored_problems(const State& state, std::vector<Problem>& problems) {
    std::set<std::string> keys;
    const auto add_once = [&](const Problem& problem) {
        if (keys.insert(problem.kind + problem.key).second) {
            problems.push_back(problem);
        }
    };
    for (const CheckResult& result : current_results(state)) {
        const checks::Check& check = result.check;
        const bool is_nightly = result.source.empty();
        // The problem of that kind includes this result.
        if (check.code == "backup_copy") {
            continue;
        }
        if (check.verdict >= checks::Verdict::warn) {
            Problem problem{"server_check", "", result.first_seen, check.id, check.measured};
            problem.key = fmt::format("{} {} {}", check.id, check.code, check.subject);
            problem.advice = check.what_to_do;
            problem.code = check.code;
            problem.severity = check.verdict == checks::Verdict::fail ? ProblemSeverity::critical
                                                                      : ProblemSeverity::warning;
            add_once(problem);
        } else if (has_expired(result, state.now) && !(is_nightly && is_backup_overdue(state))) {
            add_once(
                {is_nightly ? "stale_nightly" : "stale_check", check.id, result.measured, check.id}
            );
        }
    }
}

std::vector<std::string> unchecked_devices(const State& state) {
    std::vector<std::string> names;
    for (const Device& device : state.devices) {
        if (device.is_in_service() && device.status != "pending" && !device.has_fresh_findings &&
            !device.is_off_until_opening(state.now)) {
            names.push_back(device.name);
        }
    }
    return names;
}

std::vector<std::string> find_unchecked(const State& state) {
    std::set<std::string> ids;
    const std::vector<CheckResult> results = current_results(state);
    for (const CheckResult& result : results) {
        if (result.check.verdict == checks::Verdict::unknown || has_expired(result, state.now)) {
            ids.insert(result.check.id);
        }
    }
    for (const std::string_view id : nightly_checks) {
        const auto has_id = [id](const CheckResult& result) { return result.check.id == id; };
        if (std::ranges::none_of(results, has_id)) {
            ids.emplace(id);
        }
    }
    for (const Central& central : running_centrals(state)) {
        if (std::ranges::find(results, central.name, &CheckResult::source) == results.end()) {
            ids.insert("centrals");
        }
    }
    const auto lacks_lag = [](const Standby& standby) { return !standby.lag_bytes; };
    if (std::ranges::any_of(state.replication.standbys, lacks_lag)) {
        ids.insert("replication");
    }
    if (!unchecked_devices(state).empty()) {
        ids.insert("device_reports");
    }
    return {ids.begin(), ids.end()};
}

}  // namespace tapline::health
