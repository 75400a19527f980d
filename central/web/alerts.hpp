// Decides what needs somebody, and what helps. Pure.
#pragma once

#include "central/web/facts.hpp"

namespace tapline::page {

/// So many lines of one kind are shown; an outage of a whole fleet must not bury the rest.
inline constexpr std::size_t max_alerts_per_kind = 5;

struct Alert {
    std::string kind;  ///< its texts are need.KIND and help.KIND
    When since;
    std::string subject;
    std::string link{};
    std::string command{};
    std::string detail{};
    std::string bar{};
    std::int64_t more = 0;  ///< of this kind that are left out after this one
    std::string advice{};   ///< in a device's own words
    /// Orders those of a kind that have no time: the least is shown first.
    std::int64_t margin = 0;
};

struct BarState {
    std::string name;
    std::int64_t devices = 0;
    std::int64_t behind = 0;            ///< devices that may still have pours of yesterday
    std::vector<std::size_t> troubled;  ///< places in DashboardData::devices, the most urgent first
    std::vector<std::size_t> empty_kegs;  ///< places in DashboardData::kegs

    [[nodiscard]] std::size_t troubles() const { return troubled.size() + empty_kegs.size(); }
};

struct Findings {
    std::vector<Alert> alerts;                   ///< the oldest first, then those without a time
    std::map<std::string, std::int64_t> counts;  ///< by kind, with those that are left out
    std::vector<BarState> bars;                  ///< those with the most trouble first
};

/// The morning page names so many bars, and so many devices of each.
inline constexpr std::size_t dashboard_bars = 10;
inline constexpr std::size_t dashboard_devices_per_bar = 3;

/// As `tapline-agent status` calls it: ample, low, scarce or alarm.
[[nodiscard]] std::string free_space_level(std::int64_t free_bytes);

/// What a device can need, the gravest first. With the first five, its pours aren't charged.
inline constexpr std::array<std::string_view, 9> device_alert_kinds{
    "fork", "pending", "stuck", "silent", "unheard", "finding", "room", "certificate", "clock"};

/// Of a need of a device. The least is the most urgent: by kind, then by age, then by margin.
using Urgency = std::array<std::int64_t, 3>;
[[nodiscard]] Urgency urgency_of(const Alert& alert);

/// The gravest first. held: a hold is open, so pours are meant to wait.
[[nodiscard]] std::vector<Alert> alerts_of(const Device& device, When now, bool held);

/// Returns the alert of a rollout that a failure has stopped or an operator has paused.
[[nodiscard]] std::optional<Alert> rollout_alert(const std::optional<RolloutStatus>& status);

/// backup_age_h: as the gate of a change has it.
[[nodiscard]] Findings evaluate(const DashboardData& dashboard, std::int64_t backup_age_h);

}  // namespace tapline::page
