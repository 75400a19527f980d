// The takings of a period as figures, a chart and tables. Pure.
#pragma once

#include "central/ingest/pours/takings.hpp"
#include "central/web/views/view.hpp"

namespace tapline::page {

/// Reads the field `bar`. Empty means all bars, and a space the devices that are in none.
[[nodiscard]] std::optional<std::string> selected_bar(const Fields& query);
/// Reads the field `by`.
[[nodiscard]] std::string selected_interval(const Fields& query);

[[nodiscard]] Page takings_page(const View& view, const pours::TakingsReport& report);
/// Shows the form again with what was entered.
[[nodiscard]] Page takings_error_page(
    const View& view, const std::vector<std::string>& bars, const Html& problem
);

// takings_chart.cpp
/// Draws one column for each period, stacked by bar.
[[nodiscard]] Html takings_chart(const View& view, const pours::TakingsReport& report);
[[nodiscard]] Html takings_bar_label(const View& view, const std::string& name);

}  // namespace tapline::page
