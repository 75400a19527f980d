// Rewrites tapline's CSV for a spreadsheet whose decimal mark is a comma. Pure.
#pragma once

#include <string>
#include <string_view>

namespace tapline::page {

/// `csv` must consist of whole lines. Cells get semicolons between them, and decimals a comma.
[[nodiscard]] std::string with_decimal_commas(std::string_view csv);

}  // namespace tapline::page
