// Compares partition bounds as PostgreSQL prints them. Pure.
#pragma once

#include <string>

namespace tapline::draft {

/// False only if no row can fit both. The order of values is known for numbers and dates only.
[[nodiscard]] bool bounds_may_overlap(const std::string& left, const std::string& right);

}  // namespace tapline::draft
