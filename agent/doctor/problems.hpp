// Decides which checks are problems, and how `status`, `doctor` and `report` rate them. Pure.
#pragma once

#include <string_view>
#include <vector>

#include "agent/doctor/check.hpp"

namespace tapline::doctor {

inline constexpr int exit_needs_attention = 5;

/// Returns the warnings and failures, the most urgent first. Those with one remedy count as one.
[[nodiscard]] Report problems_of(const Report& checks);

/// Returns the checks without a result, except those that a healthy device has none for either.
[[nodiscard]] Report unchecked_of(const Report& checks);

/// 5 for a critical problem, or 4 if the only one is that central is away; otherwise 0.
[[nodiscard]] int status_exit_code(const Report& problems);

/// Gives the doctor's list: one check for each of `ids` and each subject, which fails exactly if it
/// is critical. A problem with another id takes the place of the check that covers it.
[[nodiscard]] Report doctor_rows(const Report& checks, const std::vector<std::string_view>& ids);

}  // namespace tapline::doctor
