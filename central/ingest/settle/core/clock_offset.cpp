#include "central/ingest/settle/core/clock_offset.hpp"

#include <algorithm>
#include <cstdlib>

namespace tapline::settle {

namespace {

/// A request that seems to be slower than this comes from a clock that is behind.
constexpr std::int64_t max_believable_delay_us = 300'000'000;

constexpr ClockOffset synchronised_offset{-clock_margin_us, 0, clock_margin_us, true};

bool is_in_clock_range(std::int64_t ms) noexcept {
    return ms <= wire::max_clock_ms && ms >= -wire::max_clock_ms;
}

ClockOffset widened(ClockOffset offset, std::int64_t by_us) noexcept {
    offset.low_us -= by_us;
    offset.high_us += by_us;
    return offset;
}

/// The request's arrival gives an upper bound; it may have been on its way for a long time.
std::optional<ClockOffset> offset_from_request(
    const wire::Boot& boot, std::int64_t at_us, const ClockView& clock
) {
    const wire::ClockSample* sample = clock.sample;
    if (sample == nullptr || boot.boot_id.empty() || boot.boot_id != sample->boot_id ||
        sample->utc_ms == 0 || !is_in_clock_range(sample->utc_ms)) {
        return std::nullopt;
    }
    const std::int64_t sent_us = sample->utc_ms * 1'000;
    const std::int64_t offset_us = clock.received_us - sent_us;
    return widened(
        {offset_us - max_request_delay_us, offset_us, offset_us},
        clock_margin_us + max_drift_us(sent_us - at_us)
    );
}

/// An older agent keeps no measurement, but the receipt of its previous pour implies one.
std::optional<ClockOffset> offset_from_receipt(
    const wire::Boot& boot, std::int64_t at_us, const EarlierPour* earlier
) {
    if (earlier == nullptr || earlier->seq < boot.first_seq) {
        return std::nullopt;
    }
    const PourTime& time = earlier->time;
    const auto steps_us = later_steps_us(boot, earlier->seq);
    if (!steps_us || !time.recorded_us || !time.assignment_us() || !time.earliest_us ||
        !time.latest_us) {
        return std::nullopt;
    }
    const std::int64_t then_us = *time.recorded_us + *steps_us;
    return widened(
        {*time.earliest_us - then_us, *time.corrected_us - then_us, *time.latest_us - then_us},
        max_drift_us(at_us - then_us)
    );
}

/// If the two contradict each other, either may be the right one.
ClockOffset combined(const ClockOffset& known, const std::optional<ClockOffset>& request) {
    if (!request) {
        return known;
    }
    const std::int64_t likeliest_us = std::min(known.likeliest_us, request->likeliest_us);
    const auto [lowest_us, low_us] = std::minmax(known.low_us, request->low_us);
    const auto [high_us, highest_us] = std::minmax(known.high_us, request->high_us);
    if (low_us > high_us) {
        return {lowest_us, likeliest_us, highest_us};
    }
    return {low_us, std::clamp(likeliest_us, low_us, high_us), high_us};
}

bool confirms_time_server(const wire::ClockExchange& exchange) noexcept {
    return (std::abs(exchange.offset_ms) - std::abs(exchange.error_ms)) * 1'000 <=
           clock_margin_us / 2;
}

/// A time server that was wrong in another boot may have been wrong in an unmeasured one too.
ClockOffset unmeasured_offset(const std::vector<wire::Boot>& boots) {
    ClockOffset offset = synchronised_offset;
    for (const wire::Boot& other : boots) {
        if (other.synchronized && other.exchange && !confirms_time_server(*other.exchange)) {
            const std::int64_t offset_us = other.exchange->offset_ms * 1'000;
            const std::int64_t error_us =
                std::abs(other.exchange->error_ms) * 1'000 + clock_margin_us;
            offset = {
                std::min(offset.low_us, offset_us - error_us),
                offset_us,
                std::max(offset.high_us, offset_us + error_us)};
        }
    }
    return offset;
}

}  // namespace

std::int64_t max_drift_us(std::int64_t elapsed_us) noexcept {
    return std::abs(elapsed_us) / 1'000'000 * wire::max_clock_drift_ppm;
}

std::optional<std::int64_t> later_steps_us(const wire::Boot& boot, Seq seq) noexcept {
    std::int64_t sum_ms = 0;
    for (const wire::ClockStep& step : boot.steps) {
        if (step.after_seq < seq) {
            continue;
        }
        if (!is_in_clock_range(step.delta_ms) || !is_in_clock_range(sum_ms + step.delta_ms)) {
            return std::nullopt;
        }
        sum_ms += step.delta_ms;
    }
    return sum_ms * 1'000;
}

std::optional<ClockOffset> clock_offset(
    const wire::Boot& boot, std::int64_t at_us, const ClockView& clock
) {
    const auto request = offset_from_request(boot, at_us, clock);
    const bool is_ahead = request && request->likeliest_us < -clock_margin_us;
    if (const auto& exchange = boot.exchange) {
        const std::int64_t offset_us = exchange->offset_ms * 1'000;
        const std::int64_t error_us = std::abs(exchange->error_ms) * 1'000;
        if (boot.synchronized && !is_ahead && confirms_time_server(*exchange)) {
            return synchronised_offset;
        }
        const ClockOffset measured = widened(
            {offset_us, offset_us, offset_us},
            error_us + clock_margin_us + max_drift_us(at_us - exchange->at_ms * 1'000)
        );
        // However late a request is, it doesn't refute a round trip.
        return request && request->high_us < measured.high_us ? combined(measured, request)
                                                              : measured;
    }
    const bool is_behind = request && request->likeliest_us > max_believable_delay_us;
    if (boot.synchronized && !is_ahead && !is_behind) {
        const bool may_be_behind = request && request->likeliest_us > max_request_delay_us;
        return may_be_behind ? ClockOffset{-clock_margin_us, 0, request->high_us}
                             : unmeasured_offset(*clock.boots);
    }
    const auto earlier = offset_from_receipt(boot, at_us, clock.earlier);
    return earlier ? combined(*earlier, request) : request;
}

}  // namespace tapline::settle
