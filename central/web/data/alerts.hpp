// Orders and shortens the list of central/ops/health for the page, and adds the problems of kegs,
// takings and changes. Pure.
#pragma once

#include "central/ops/health/assessment.hpp"
#include "central/ops/health/kinds.hpp"
#include "central/web/data/facts.hpp"

namespace tapline::page {

using health::Problem;

/// So many lines of one kind are shown; an outage of a whole fleet must not bury the rest.
inline constexpr std::size_t max_alerts_per_kind = 5;

struct BarState {
    std::string name;
    std::int64_t devices = 0;
    std::int64_t online = 0;
    std::int64_t offline = 0;            ///< without devices that have only been given a token
    std::int64_t off_until_opening = 0;  ///< of those that are offline
    std::int64_t unsent = 0;             ///< pours that wait on its devices
    std::int64_t behind = 0;             ///< devices that may still have pours of yesterday
    std::vector<std::size_t> troubled;  ///< places in DashboardData::devices, the most urgent first
    std::vector<std::size_t> empty_kegs;  ///< places in DashboardData::kegs

    [[nodiscard]] std::size_t troubles() const { return troubled.size() + empty_kegs.size(); }
};

struct Findings {
    std::vector<Problem> alerts;                 ///< the gravest first, and of those the oldest
    std::map<std::string, std::int64_t> counts;  ///< by kind, with those that are left out
    std::vector<BarState> bars;                  ///< those with the most trouble first
    std::map<ProblemSeverity, std::int64_t, std::greater<>> severities;  ///< counts all, too
    /// The devices that wait for approval, except the first. The page shows them as one problem.
    std::map<ProblemSeverity, std::int64_t> further_pending;
    std::map<ProblemSeverity, std::map<std::string, std::int64_t>> codes;  ///< counts all, too
    std::vector<std::string> accepted;   ///< the codes of problems that are left out everywhere
    std::vector<std::string> unchecked;  ///< as health::find_unchecked()
};

/// The sums over all bars, which head the start page and `status`.
struct Totals {
    BarState fleet;
    std::int64_t quarantined = 0;
    Today today;
    Today yesterday;
};

[[nodiscard]] Totals totals_of(const DashboardData& dashboard, const Findings& findings);

/// The start page names so many bars.
inline constexpr std::size_t dashboard_bars = 10;
/// The list of bars names so many devices of each.
inline constexpr std::size_t dashboard_devices_per_bar = 3;

/// Of a need of a device. The least is the most urgent: by severity, kind, age and margin.
using Urgency = std::array<std::int64_t, 4>;
[[nodiscard]] Urgency urgency_of(const Problem& alert);

/// Sorts the gravest first. Within a severity, outages come first, and then the oldest.
void rank_problems(std::vector<Problem>& problems);

/// Chooses `count` of these ranked problems for a short list. Within a severity, every kind gets a
/// line before any gets a second one.
[[nodiscard]] std::vector<bool> choose_featured(
    const std::vector<Problem>& ranked, std::size_t count
);

[[nodiscard]] Findings evaluate(
    const DashboardData& dashboard, std::size_t per_kind = max_alerts_per_kind
);

}  // namespace tapline::page
