// How far a device's clock was from central's during one boot. Pure. Times are microseconds.
#pragma once

#include <cstdint>
#include <optional>

#include "central/ingest/settle/core/pour_time.hpp"

namespace tapline::settle {

/// Covers unreported steps, the error of a synchronised clock and the tap's delay before it writes.
inline constexpr std::int64_t clock_margin_us = wire::max_unreported_step_ms * 1'000;
/// Agents give a request up after this time.
inline constexpr std::int64_t max_request_delay_us = 30'000'000;

/// Central's clock minus the boot's final clock (wire::Boot).
struct ClockOffset {
    std::int64_t low_us = 0;
    std::int64_t likeliest_us = 0;
    std::int64_t high_us = 0;
    bool is_synchronised = false;  ///< and no measurement contradicts that
};

[[nodiscard]] std::int64_t max_drift_us(std::int64_t elapsed_us) noexcept;

/// Returns the sum of the steps after row `seq`, or nullopt if it is absurdly large.
[[nodiscard]] std::optional<std::int64_t> later_steps_us(const wire::Boot& boot, Seq seq) noexcept;

/// Returns the offset at the moment when the boot's final clock read `at_us`, if it is known.
/// `boot` is one of `clock.boots`.
[[nodiscard]] std::optional<ClockOffset> clock_offset(
    const wire::Boot& boot, std::int64_t at_us, const ClockView& clock
);

}  // namespace tapline::settle
