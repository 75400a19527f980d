// Readings of the device's clocks, and measurements of central's clock against them.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "common/system/clock.hpp"

namespace tapline::journal {

/// The wall clock and the monotonic clock at one moment.
struct ClockReading {
    std::int64_t utc_ms = 0;
    std::int64_t mono_ms = 0;

    /// The wall clock's time at monotonic zero. Within a boot only a step changes it.
    [[nodiscard]] std::int64_t origin_ms() const noexcept { return utc_ms - mono_ms; }
};

[[nodiscard]] ClockReading read_clocks(const Clock& clock);

/// Whether two values of ClockReading::origin_ms differ by enough to be reported as a step.
[[nodiscard]] bool is_clock_step(std::int64_t origin_ms, std::int64_t other_origin_ms) noexcept;

/// The running boot. Its functions are called on the storage thread.
struct ClockSource {
    std::string boot_id;
    std::function<ClockReading()> read;
    std::function<bool()> synchronized;
};

[[nodiscard]] ClockSource system_clock_source();

/// Central's clock, measured against the monotonic clock so that steps don't affect the result.
struct ClockMeasurement {
    std::int64_t origin_ms = 0;  ///< central's time at monotonic zero
    std::int64_t error_ms = 0;
    std::int64_t mono_ms = 0;  ///< when it was measured

    /// The error at another time, including drift.
    [[nodiscard]] std::int64_t error_at(std::int64_t other_mono_ms) const noexcept;
    bool operator==(const ClockMeasurement&) const = default;
};

/// Central read its clock between `sent` and `received`. Returns nullopt if it gave no usable time.
[[nodiscard]] std::optional<ClockMeasurement> measure_clock(
    MonoTime sent, MonoTime received, std::int64_t central_utc_ms
) noexcept;

/// Smaller errors aren't reported to people.
inline constexpr std::int64_t clock_tolerance_ms = 60'000;

/// How far the wall clock is ahead of central's (negative: behind), or nullopt unless it is
/// certainly off by more than clock_tolerance_ms.
[[nodiscard]] std::optional<std::int64_t> wrong_clock_ms(
    const ClockMeasurement& central, const ClockReading& now
) noexcept;

}  // namespace tapline::journal
