// Orders and shortens the list of central/ops/health for the page, and adds the problems of kegs,
// takings and changes. Pure.
#pragma once

#include "central/ops/health/kinds.hpp"
#include "central/ops/health/problems.hpp"
#include "central/web/facts.hpp"

namespace tapline::page {

using health::Problem;

/// So many lines of one kind are shown; an outage of a whole fleet must not bury the rest.
inline constexpr std::size_t max_alerts_per_kind = 5;

struct BarState {
    std::string name;
    std::int64_t devices = 0;
    std::int64_t behind = 0;            ///< devices that may still have pours of yesterday
    std::vector<std::size_t> troubled;  ///< places in DashboardData::devices, the most urgent first
    std::vector<std::size_t> empty_kegs;  ///< places in DashboardData::kegs

    [[nodiscard]] std::size_t troubles() const { return troubled.size() + empty_kegs.size(); }
};

struct Findings {
    std::vector<Problem> alerts;                 ///< the oldest first, then those without a time
    std::map<std::string, std::int64_t> counts;  ///< by kind, with those that are left out
    std::vector<BarState> bars;                  ///< those with the most trouble first
};

/// The morning page names so many bars, and so many devices of each.
inline constexpr std::size_t dashboard_bars = 10;
inline constexpr std::size_t dashboard_devices_per_bar = 3;

/// Of a need of a device. The least is the most urgent: by kind, then by age, then by margin.
using Urgency = std::array<std::int64_t, 3>;
[[nodiscard]] Urgency urgency_of(const Problem& alert);

/// backup_age_h: as the gate of a change has it.
[[nodiscard]] Findings evaluate(const DashboardData& dashboard, std::int64_t backup_age_h);

}  // namespace tapline::page
