#include "central/web/data/alerts.hpp"

#include <algorithm>
#include <utility>

#include "common/natural_order.hpp"

namespace tapline::page {

namespace {

/// These stop all pours of the chain or of a device.
constexpr std::array<std::string_view, 10> outage_kinds{
    "central_silent",
    "no_rules",
    "database_read_only",
    "synchronous_standby",
    "table_locked",
    "open_transaction",
    "backend",
    "authorisation",
    "silent",
    "stuck"};

/// The least is the gravest.
std::int64_t severity_rank(const Problem& problem) {
    return -static_cast<std::int64_t>(health::severity_of(problem));
}

void add_beer_problems(const DashboardData& dashboard, std::vector<Problem>& problems) {
    for (const Keg& keg : dashboard.kegs) {
        const std::string tap = keg.tap == keg.tap_id ? "#" + keg.tap : keg.tap;
        if (keg.left_ml <= 0) {
            problems.push_back({"keg_empty", keg.id, keg.last_pour, tap, keg.beer, keg.bar});
        } else if (keg.is_low) {
            problems.push_back({"keg_low", keg.id, {}, tap, keg.beer, keg.bar});
            problems.back().margin = keg.lasts_s().value_or(0);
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

void keep_gravest(std::vector<Problem> all, std::size_t per_kind, Findings& findings) {
    rank_problems(all);
    for (Problem& alert : all) {
        ++findings.severities[health::severity_of(alert)];
        ++findings.codes[health::severity_of(alert)][std::string(health::code_of(alert))];
        if (alert.kind == "pending" && findings.counts.contains(alert.kind)) {
            ++findings.further_pending[health::severity_of(alert)];
        }
        if (std::cmp_less_equal(++findings.counts[alert.kind], per_kind)) {
            findings.alerts.push_back(std::move(alert));
        }
    }
}

/// Only the first kegs of a large chain are read, but all are counted.
void count_unlisted(const std::string& kind, std::int64_t all, Findings& findings) {
    if (all > 0 && !std::ranges::contains(findings.accepted, kind)) {
        const std::int64_t unlisted = std::max<std::int64_t>(0, all - findings.counts[kind]);
        findings.counts[kind] += unlisted;
        findings.severities[problem_severity(kind)] += unlisted;
        findings.codes[problem_severity(kind)][kind] += unlisted;
    }
}

void count_device(const DashboardData& dashboard, const Device& device, BarState& state) {
    ++state.devices;
    state.unsent += device.unsent;
    if (device.is_online(dashboard.now)) {
        ++state.online;
    } else if (device.status != "pending") {
        ++state.offline;
        state.off_until_opening += device.is_off_until_opening(dashboard.now) ? 1 : 0;
    }
}

}  // namespace

void rank_problems(std::vector<Problem>& problems) {
    std::vector<std::pair<Urgency, Problem*>> ranks;
    ranks.reserve(problems.size());
    for (Problem& problem : problems) {
        ranks.push_back(
            {{severity_rank(problem),
              std::ranges::find(outage_kinds, problem.kind) - outage_kinds.begin(),
              problem.since.known() ? problem.since.utc_s : INT64_MAX,
              problem.margin},
             &problem}
        );
    }
    std::ranges::stable_sort(ranks, [](const auto& a, const auto& b) {
        return a.first != b.first ? a.first < b.first
                                  : natural_less(a.second->device, b.second->device);
    });
    std::vector<Problem> ranked;
    ranked.reserve(ranks.size());
    for (const auto& [rank, problem] : ranks) {
        ranked.push_back(std::move(*problem));
    }
    problems = std::move(ranked);
}

std::vector<bool> choose_featured(const std::vector<Problem>& ranked, std::size_t count) {
    std::map<std::string, std::int64_t> seen;
    std::vector<std::pair<Urgency, std::size_t>> order;
    order.reserve(ranked.size());
    for (const Problem& problem : ranked) {
        order.emplace_back(Urgency{severity_rank(problem), seen[problem.kind]++}, order.size());
    }
    std::ranges::sort(order);
    std::vector<bool> featured(ranked.size());
    for (std::size_t i = 0; i < std::min(count, order.size()); ++i) {
        featured[order[i].second] = true;
    }
    return featured;
}

Urgency urgency_of(const Problem& alert) {
    return {
        severity_rank(alert),
        std::ranges::find(health::device_kinds, alert.kind) - health::device_kinds.begin(),
        alert.since.known() ? alert.since.utc_s : INT64_MAX,
        alert.margin};
}

Totals totals_of(const DashboardData& dashboard, const Findings& findings) {
    Totals all;
    for (const BarState& state : findings.bars) {
        all.fleet.devices += state.devices;
        all.fleet.online += state.online;
        all.fleet.offline += state.offline;
        all.fleet.off_until_opening += state.off_until_opening;
        all.fleet.unsent += state.unsent;
    }
    for (const health::QuarantineKind& kind : dashboard.quarantine) {
        all.quarantined += kind.pours;
    }
    for (const auto& [name, day] : dashboard.today) {
        all.today.volume_ml += day.volume_ml;
        all.today.cents += day.cents;
    }
    for (const auto& [name, day] : dashboard.takings) {
        all.yesterday.volume_ml += day.charged_ml;
        all.yesterday.cents += day.charged_cents;
    }
    return all;
}

Findings evaluate(const DashboardData& dashboard, std::size_t per_kind) {
    const health::DeviceRules rules(dashboard);
    std::map<std::string, BarState> bars;
    std::vector<std::pair<Urgency, std::size_t>> troubled;
    for (std::size_t i = 0; i < dashboard.devices.size(); ++i) {
        const Device& device = dashboard.devices[i];
        if (!device.is_in_service()) {
            continue;
        }
        count_device(dashboard, device, bars[device.bar]);
        const auto alerts = rules.open_problems_of(device);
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
    std::vector<Problem> all = health::find_problems(dashboard);
    add_change_problems(dashboard, all);
    add_beer_problems(dashboard, all);
    Findings findings;
    findings.accepted = health::remove_accepted(health::accepted_names(dashboard), all);
    findings.unchecked = health::find_unchecked(dashboard);
    keep_gravest(std::move(all), per_kind, findings);
    count_unlisted("keg_empty", dashboard.empty_kegs, findings);
    count_unlisted("keg_low", dashboard.low_kegs, findings);
    for (auto& [name, state] : bars) {
        state.name = name;
        if (const auto today = dashboard.today.find(name); today != dashboard.today.end()) {
            state.behind = std::ssize(today->second.behind);
        }
        findings.bars.push_back(std::move(state));
    }
    std::ranges::sort(findings.bars, [](const BarState& a, const BarState& b) {
        return a.troubles() != b.troubles() ? a.troubles() > b.troubles()
                                            : natural_less(a.name, b.name);
    });
    return findings;
}

}  // namespace tapline::page
