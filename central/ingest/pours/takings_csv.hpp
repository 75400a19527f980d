// Writes takings as CSV for spreadsheets. Pure.
#pragma once

#include <set>
#include <string>

#include "central/ingest/pours/takings.hpp"

namespace tapline::pours {

/// Quotes a text so that no spreadsheet reads it as a formula.
[[nodiscard]] std::string csv_cell(const std::string& text);

/// Returns the two cells `litres` and `amount`.
[[nodiscard]] std::string decimal_cells(std::int64_t ml, std::int64_t cents);

/// Returns the `bar` cell of a line that names the devices which may still hold pours. A download
/// has no other place for them. The line's figures must be 0, so that sums stay right.
[[nodiscard]] std::string devices_behind_cell(
    const std::string& bar, const std::set<std::string>& devices
);

/// The columns are day, bar, pours, charged_ml, charged_cents, complete, litres and amount. An
/// incomplete period always has a line, with empty figures if nothing is known.
[[nodiscard]] std::string takings_csv(const TakingsReport& report);

}  // namespace tapline::pours
