#include "agent/journal/pours/boot_clock.hpp"

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <utility>

namespace tapline::journal {

namespace {

bool recorded_between(const TimedPour& row, std::int64_t from_ms, std::int64_t to_ms) {
    return row.recorded_ms && *row.recorded_ms >= from_ms - wire::max_unreported_step_ms &&
           *row.recorded_ms <= to_ms + wire::max_unreported_step_ms;
}

/// Adding up two steps loses nothing if no row lies between them.
void merge_two_steps(BootClock& boot) {
    auto& steps = boot.steps;
    auto earlier = std::adjacent_find(steps.begin(), steps.end(), [](const auto& a, const auto& b) {
        return a.after_seq == b.after_seq;
    });
    if (earlier == steps.end()) {
        earlier = steps.begin();
    }
    const auto later = std::next(earlier);
    boot.mark_unseen({earlier->after_seq + 1, later->after_seq});
    later->delta_ms += earlier->delta_ms;
    steps.erase(earlier);
}

}  // namespace

std::int64_t BootClock::origin_ms() const noexcept {
    std::int64_t sum_ms = first_origin_ms;
    for (const auto& step : steps) {
        sum_ms += step.delta_ms;
    }
    return sum_ms;
}

void BootClock::start_observing(Seq newest, const ClockReading& now) {
    observed = true;
    first_origin_ms += now.origin_ms() - origin_ms();
    started_mono_ms = now.mono_ms;
    latest = {newest, now.mono_ms};
}

void BootClock::mark_unseen(wire::SeqRange rows) {
    if (rows.first > rows.last) {
        return;
    }
    unseen.push_back(rows);
    std::ranges::sort(unseen, {}, &wire::SeqRange::first);
    std::vector<wire::SeqRange> merged;
    for (const auto& range : unseen) {
        if (!merged.empty() && range.first - 1 <= merged.back().last) {
            merged.back().last = std::max(merged.back().last, range.last);
        } else {
            merged.push_back(range);
        }
    }
    if (merged.size() > wire::max_unseen_ranges) {
        merged[1].first = merged[0].first;
        merged.erase(merged.begin());
    }
    unseen = std::move(merged);
}

void BootClock::verify(
    const std::vector<TimedPour>& rows, std::int64_t since_mono_ms, const ClockReading& now
) {
    for (const auto& row : rows) {
        if (!recorded_between(row, now.origin_ms() + since_mono_ms, now.utc_ms)) {
            mark_unseen({row.seq, row.seq});
        }
    }
}

void BootClock::add_step(
    const std::vector<TimedPour>& rows, std::int64_t since_mono_ms, const ClockReading& now
) {
    const std::int64_t old_origin_ms = origin_ms();
    wire::ClockStep step{latest.seq, now.origin_ms() - old_origin_ms};
    bool past_step = false;
    for (const auto& row : rows) {
        const bool fits_before =
            !past_step &&
            recorded_between(row, old_origin_ms + since_mono_ms, old_origin_ms + now.mono_ms);
        const bool fits_after = recorded_between(row, now.origin_ms() + since_mono_ms, now.utc_ms);
        if (fits_before == fits_after) {
            mark_unseen({row.seq, row.seq});
        }
        past_step = past_step || (fits_after && !fits_before);
        if (!past_step) {
            step.after_seq = row.seq;
        }
    }
    steps.push_back(step);
    while (steps.size() > max_clock_steps) {
        merge_two_steps(*this);
    }
}

void BootClock::add_measurement(const ClockMeasurement& measured) {
    if (central) {
        const std::int64_t aged_error_ms = central->error_at(measured.mono_ms);
        const std::int64_t difference_ms = std::abs(measured.origin_ms - central->origin_ms);
        const std::int64_t unexplained_ms = difference_ms - aged_error_ms - measured.error_ms;
        if (unexplained_ms <= 0 && aged_error_ms < measured.error_ms) {
            return;
        }
        // Central's clock was set, or NTP slewed ours. Either value may hold for the rows so far.
        if (unexplained_ms > wire::max_unreported_step_ms) {
            disputed_through = latest.seq;
            disputed_ms += difference_ms + central->error_ms;
            disputed_ms = std::min(disputed_ms, wire::max_clock_ms);
        }
    }
    central = measured;
}

wire::Boot BootClock::to_wire(Seq first_row) const {
    wire::Boot boot{boot_id, first_seq, synchronized, steps};
    if (!observed) {
        return boot;
    }
    const std::int64_t final_origin_ms = origin_ms();
    boot.observed = wire::ObservedRows{
        latest.seq, unseen, final_origin_ms + started_mono_ms, final_origin_ms + latest.mono_ms};
    if (central) {
        const bool disputed = std::max(first_row, first_seq) <= disputed_through;
        boot.exchange = wire::ClockExchange{
            central->origin_ms - final_origin_ms,
            central->error_ms + (disputed ? disputed_ms : 0),
            final_origin_ms + central->mono_ms};
    }
    return boot;
}

}  // namespace tapline::journal
