#include "agent/journal/pours/clock_reading.hpp"

#include <cstdlib>

#include "common/wire/wire.hpp"

namespace tapline::journal {

namespace {

constexpr int max_reading_attempts = 5;
/// All three clocks are read in whole milliseconds.
constexpr std::int64_t clock_rounding_ms = 3;

}  // namespace

ClockReading read_clocks(const Clock& clock) {
    ClockReading reading;
    // If the thread is preempted between the two reads, the delay looks like a step.
    for (int attempt = 0; attempt < max_reading_attempts; ++attempt) {
        reading.mono_ms = clock.now_mono().time_since_epoch().count();
        reading.utc_ms = clock.now_utc().time_since_epoch().count();
        if (clock.now_mono().time_since_epoch().count() == reading.mono_ms) {
            break;
        }
    }
    return reading;
}

bool is_clock_step(std::int64_t origin_ms, std::int64_t other_origin_ms) noexcept {
    return std::abs(origin_ms - other_origin_ms) > wire::max_unreported_step_ms;
}

ClockSource system_clock_source() {
    return {boot_id(), [] { return read_clocks(system_clock()); }, &clock_synchronized};
}

std::int64_t ClockMeasurement::error_at(std::int64_t other_mono_ms) const noexcept {
    return error_ms + std::abs(other_mono_ms - mono_ms) * wire::max_clock_drift_ppm / 1'000'000;
}

std::optional<ClockMeasurement> measure_clock(
    MonoTime sent, MonoTime received, std::int64_t central_utc_ms
) noexcept {
    if (central_utc_ms <= 0 || central_utc_ms > wire::max_clock_ms) {
        return std::nullopt;
    }
    const std::int64_t half_trip_ms = (received - sent).count() / 2;
    const std::int64_t middle_ms = sent.time_since_epoch().count() + half_trip_ms;
    return ClockMeasurement{
        central_utc_ms - middle_ms, half_trip_ms + clock_rounding_ms, middle_ms};
}

std::optional<std::int64_t> wrong_clock_ms(
    const ClockMeasurement& central, const ClockReading& now
) noexcept {
    const std::int64_t ahead_ms = now.origin_ms() - central.origin_ms;
    if (std::abs(ahead_ms) <= clock_tolerance_ms + central.error_at(now.mono_ms)) {
        return std::nullopt;
    }
    return ahead_ms;
}

}  // namespace tapline::journal
