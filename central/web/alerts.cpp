#include "central/web/alerts.hpp"

#include <algorithm>

namespace tapline::page {

namespace {

void add_beer_problems(const DashboardData& dashboard, std::vector<Problem>& problems) {
    for (const Keg& keg : dashboard.kegs) {
        if (keg.left_ml <= 0) {
            problems.push_back({"keg_empty", keg.id, keg.last_pour, keg.tap, keg.beer, keg.bar});
        } else if (keg.lasts_s().value_or(keg_warning_s) < keg_warning_s) {
            problems.push_back({"keg_low", keg.id, {}, keg.tap, keg.beer, keg.bar});
        }
    }
    for (const auto& [name, takings] : dashboard.takings) {
        if (takings.altered > 0) {
            problems.push_back({"altered", name, {}, std::to_string(takings.altered), "", name});
        }
    }
}

void add_change_problems(const DashboardData& dashboard, std::vector<Problem>& problems) {
    for (const ChangeSummary& change : dashboard.changes) {
        if (const std::string kind = "change_" + change.state; health::find_kind(kind) != nullptr) {
            problems.push_back({kind, change.key(), when_of(change.at), change.id, change.title});
        }
    }
}

/// The device's own page has its other findings.
void keep_gravest_findings(std::vector<Problem>& problems) {
    const auto of_one_device = [](const Problem& first, const Problem& next) {
        return first.kind == "finding" && next.kind == "finding" && first.device == next.device;
    };
    problems.erase(std::unique(problems.begin(), problems.end(), of_one_device), problems.end());
}

void keep_oldest(std::vector<Problem> all, Findings& findings) {
    std::ranges::stable_sort(all, {}, [](const Problem& alert) {
        return std::pair(alert.since.known() ? alert.since.utc_s : INT64_MAX, alert.margin);
    });
    for (Problem& alert : all) {
        if (++findings.counts[alert.kind] <= static_cast<std::int64_t>(max_alerts_per_kind)) {
            findings.alerts.push_back(std::move(alert));
        }
    }
}

/// Only the first kegs of a large chain are read, but all are counted.
void count_unlisted(const std::string& kind, std::int64_t all, Findings& findings) {
    if (all > 0) {
        findings.counts[kind] = std::max(findings.counts[kind], all);
    }
}

}  // namespace

Urgency urgency_of(const Problem& alert) {
    return {
        std::ranges::find(health::device_kinds, alert.kind) - health::device_kinds.begin(),
        alert.since.known() ? alert.since.utc_s : INT64_MAX,
        alert.margin};
}

Findings evaluate(const DashboardData& dashboard, std::int64_t backup_age_h) {
    std::map<std::string, BarState> bars;
    std::vector<std::pair<Urgency, std::size_t>> troubled;
    for (std::size_t i = 0; i < dashboard.devices.size(); ++i) {
        const Device& device = dashboard.devices[i];
        if (!device.is_in_service()) {
            continue;
        }
        BarState& state = bars[device.bar];
        ++state.devices;
        const When& complete = device.stuck_since.known() ? device.stuck_since : device.heard;
        state.behind += complete.known() && complete.utc_s < dashboard.today.utc_s ? 1 : 0;
        const auto alerts =
            health::problems_of(device, dashboard.now, dashboard.hold_since.known());
        if (!alerts.empty()) {
            troubled.emplace_back(urgency_of(alerts.front()), i);
        }
    }
    std::ranges::sort(troubled);
    for (const auto& [urgency, place] : troubled) {
        bars[dashboard.devices[place].bar].troubled.push_back(place);
    }
    for (std::size_t i = 0; i < dashboard.kegs.size(); ++i) {
        // An idle keg whose bar is unknown doesn't belong to the devices without a bar.
        const Keg& keg = dashboard.kegs[i];
        const bool placed = keg.last_pour.known() || !keg.bar.empty();
        if (keg.left_ml <= 0 && placed && bars.contains(keg.bar)) {
            bars[keg.bar].empty_kegs.push_back(i);
        }
    }
    std::vector<Problem> all = health::find_problems(dashboard, backup_age_h);
    keep_gravest_findings(all);
    add_change_problems(dashboard, all);
    add_beer_problems(dashboard, all);
    Findings findings;
    keep_oldest(std::move(all), findings);
    count_unlisted("keg_empty", dashboard.empty_kegs, findings);
    count_unlisted("keg_low", dashboard.low_kegs, findings);
    for (auto& [name, state] : bars) {
        state.name = name;
        findings.bars.push_back(std::move(state));
    }
    std::ranges::stable_sort(findings.bars, std::greater(), &BarState::troubles);
    return findings;
}

}  // namespace tapline::page
