// One finding of the doctor.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "common/check.hpp"
#include "common/problem_catalog.hpp"

namespace tapline::doctor {

using Check = checks::Check;
using Verdict = checks::Verdict;

/// Central has other taps registered for this device.
inline constexpr const char* foreign_taps_code = "foreign_taps";
/// The check only warns, but pours are already going uncharged.
inline constexpr const char* uncharged_pours_code = "uncharged_pours";
/// The check hung or crashed, although this user and machine allow it.
inline constexpr const char* check_failed_code = "check_failed";

/// Takes the severity from the catalogue, by the check's code or else its id. A check that only
/// warns is normally not critical yet.
[[nodiscard]] ProblemSeverity severity_of(const Check& check) noexcept;

using Report = std::vector<Check>;

/// How a check says what it found. The subject is filled in by the group.
using Tell = std::function<void(Check)>;

}  // namespace tapline::doctor
