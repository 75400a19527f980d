// The morning's figures for spreadsheets and for Prometheus. Pure.
#pragma once

#include <nlohmann/json_fwd.hpp>

#include "central/metrics/gauge.hpp"
#include "central/web/data/alerts.hpp"

namespace tapline::page {

/// More bars than this get no series of their own.
inline constexpr std::size_t max_labelled_bars = 1'000;

/// RFC 4180, in whole millilitres and cents. No cell can be taken for a formula.
[[nodiscard]] std::string takings_csv(const DashboardData& dashboard);

[[nodiscard]] std::vector<metrics::Gauge> gauges_of(
    const DashboardData& dashboard, const Findings& findings
);

[[nodiscard]] nlohmann::ordered_json keg_json(const Keg& keg);

/// The document /taps.json, which has no money, cards or guests. Empty if the kegs weren't read.
[[nodiscard]] std::string taps_json(const DashboardData& dashboard);

}  // namespace tapline::page
