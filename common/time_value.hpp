// Reads a time in the spellings that SQLite and its common libraries write. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "common/pour.hpp"

namespace tapline {

/// Returns microseconds since 1970. Text is ISO 8601, also with a space, and counts as UTC if it
/// has no offset. A number is a Julian day, or Unix time in seconds, milliseconds, microseconds or
/// nanoseconds; it must lie in the years 2000 to 2099, because its size tells the unit.
[[nodiscard]] std::optional<std::int64_t> read_time_us(const Value& value);

/// Whether a value that read_time_us() can read is text without a zone, and so may be local time.
[[nodiscard]] bool lacks_offset(const Value& value);

/// Returns the finite number that the value is or spells.
[[nodiscard]] std::optional<double> read_number(const Value& value);

}  // namespace tapline
