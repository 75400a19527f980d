// Writes takings as CSV for spreadsheets. Pure.
#pragma once

#include <string>

#include "central/ingest/pours/takings.hpp"

namespace tapline::pours {

/// Quotes a text so that no spreadsheet reads it as a formula.
[[nodiscard]] std::string csv_cell(const std::string& text);

/// The columns are day, bar, pours, charged_ml, charged_cents and complete. An incomplete period
/// always has a line, with empty figures if nothing is known.
[[nodiscard]] std::string takings_csv(const TakingsReport& report);

}  // namespace tapline::pours
