// The mark of a row that a salvage found damaged (docs/reference/salvage.md): one more column on
// the wire, whose text says why. Central keeps such a row in quarantine, whatever else it holds.
#pragma once

#include <string_view>

namespace tapline {

inline constexpr std::string_view salvage_column = "salvage";
inline constexpr std::string_view salvaged_code = "salvaged";
/// The member `why` of a salvage's report. Central recognises stored reports by it, so it is
/// frozen.
inline constexpr std::string_view salvage_report_reason =
    "the journal was damaged and salvaged; this row tells of it and is no pour";

}  // namespace tapline
