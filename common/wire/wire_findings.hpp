// `POST /v1/findings`: what `status` and `doctor` find wrong on a device, for central's page.
#pragma once

#include <chrono>
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace tapline::wire {

inline constexpr std::size_t max_findings = 20;

/// A device repeats an unchanged report after this time. On a metered link, a report without
/// findings is repeated less often. Central judges by these whether a report is overdue.
inline constexpr std::chrono::minutes repeat_findings_after{45};
inline constexpr std::chrono::hours repeat_empty_report_after{6};

struct Finding {
    std::string check;    ///< an id of docs/reference/doctor.md, or "status"
    std::string subject;  ///< a journal's path; empty: the machine
    std::string text;
    std::string advice;
    std::string severity{};  ///< notice, warning or critical; empty from older agents
};

/// The gravest first. Empty: all is well.
struct Findings {
    std::vector<Finding> all;
    /// Every check had a result. Older agents don't say this, and lack some checks.
    bool complete = false;
};

/// Leaves out what is beyond the limits, and escapes control characters.
[[nodiscard]] std::string encode(const Findings& findings);
[[nodiscard]] std::string encode_findings_reply(bool stored);

// Both throw Error{protocol, "malformed"}.
[[nodiscard]] Findings decode_findings(std::string_view text);
[[nodiscard]] bool decode_findings_reply(std::string_view text);

}  // namespace tapline::wire
