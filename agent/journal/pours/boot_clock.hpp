// What the agent knows about the clock of one boot, and how observations add to it. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "agent/journal/pours/clock_reading.hpp"
#include "common/wire/wire.hpp"

namespace tapline::journal {

inline constexpr std::size_t max_clock_steps = 32;

/// At this monotonic time, this was the newest row.
struct Observation {
    Seq seq = 0;
    std::int64_t mono_ms = 0;
    bool operator==(const Observation&) const = default;
};

struct TimedPour {
    Seq seq = 0;
    std::optional<std::int64_t> recorded_ms;  ///< by the wall clock of that moment
};

struct BootClock {
    std::string boot_id;
    Seq first_seq = 0;
    bool synchronized = false;
    std::vector<wire::ClockStep> steps;

    /// False if only an older agent ran in this boot. The members below are unused then.
    bool observed = false;
    /// ClockReading::origin_ms before all steps, so it stays valid if an older agent adds a step.
    std::int64_t first_origin_ms = 0;
    std::int64_t started_mono_ms = 0;
    Observation latest;
    std::vector<wire::SeqRange> unseen;
    std::optional<ClockMeasurement> central;
    /// For rows up to this one, a measurement contradicts `central` by up to disputed_ms.
    Seq disputed_through = 0;
    std::int64_t disputed_ms = 0;

    /// ClockReading::origin_ms after all steps.
    [[nodiscard]] std::int64_t origin_ms() const noexcept;

    void start_observing(Seq newest, const ClockReading& now);

    /// At the limit of ranges, the two oldest are joined.
    void mark_unseen(wire::SeqRange rows);

    /// Marks those rows as unseen whose time the clock can't have shown since `since_mono_ms`.
    void verify(
        const std::vector<TimedPour>& rows, std::int64_t since_mono_ms, const ClockReading& now
    );

    /// Records the step that `now` reveals. `rows` were written since `since_mono_ms`; those whose
    /// time fits both sides of the step, or neither, become unseen.
    void add_step(
        const std::vector<TimedPour>& rows, std::int64_t since_mono_ms, const ClockReading& now
    );

    /// Keeps the more precise measurement, or the newer one if they contradict each other.
    void add_measurement(const ClockMeasurement& measured);

    /// For a batch that begins with `first_row`.
    [[nodiscard]] wire::Boot to_wire(Seq first_row) const;
};

}  // namespace tapline::journal
