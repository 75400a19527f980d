// Litres by tap and day, which a bar that only records sees in place of kegs. Pure.
#pragma once

#include "central/web/data/facts.hpp"
#include "central/web/views/view.hpp"

namespace tapline::page {

/// The newest rows, for the start page.
[[nodiscard]] Html tap_summary(const View& view, const DashboardData& dashboard);

[[nodiscard]] Html tap_volumes_section(const View& view, const DashboardData& dashboard);

}  // namespace tapline::page
