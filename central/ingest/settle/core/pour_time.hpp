// When a pour happened, as far as its controller's clock can be trusted. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "common/pour.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

enum class TimeQuality {
    exact,      ///< a synchronised clock, as it was written
    corrected,  ///< shifted by what is known about the clock's error
    bounded,    ///< between the known times of the pours around it; a guess within these
    unknown,
};

[[nodiscard]] std::string_view to_string(TimeQuality quality) noexcept;
[[nodiscard]] TimeQuality time_quality(std::string_view text) noexcept;

/// All times are microseconds since 1970 UTC.
struct PourTime {
    std::optional<std::int64_t> recorded_us;   ///< start of the pour by the device's clock, raw
    std::optional<std::int64_t> corrected_us;  ///< never with quality unknown
    TimeQuality quality = TimeQuality::unknown;
    std::int64_t poured_us = 0;  ///< for pours.poured_at: corrected, else raw, else receipt
    /// The pour started within these bounds. Without earliest_us it may be of any age. Without
    /// latest_us no interval was recorded: assignment_us() is then taken as exact, if there is one.
    std::optional<std::int64_t> earliest_us{};
    std::optional<std::int64_t> latest_us{};

    /// The likeliest start, if the device's clock can be related to central's.
    [[nodiscard]] std::optional<std::int64_t> assignment_us() const {
        const bool certain = quality == TimeQuality::exact || quality == TimeQuality::corrected;
        return certain ? corrected_us : std::nullopt;
    }

    /// The moment at which payer, keg and price are looked up first; nullopt means today.
    [[nodiscard]] std::optional<std::int64_t> lookup_us() const {
        return assignment_us() ? assignment_us() : latest_us;
    }
};

/// The last pour before a batch whose receipt says something about its time.
struct EarlierPour {
    Seq seq = 0;
    PourTime time;
};

/// What is known about the clock that wrote a batch's rows.
struct ClockView {
    const std::vector<wire::Boot>* boots = nullptr;
    const wire::ClockSample* sample = nullptr;
    std::int64_t received_us = 0;  ///< central's clock when the batch came
    const EarlierPour* earlier = nullptr;
};

/// What a row says about its own time, by the device's clock.
struct RowStamp {
    Seq seq = 0;
    std::optional<std::int64_t> started_us;  ///< start_ts, else the end - duration_ms
    std::int64_t length_us = 0;              ///< from the start until the row was written
    bool has_start_ts = false;               ///< or an end_ts that stands for it
    bool is_legacy = false;
    bool has_recorded_at = true;
    bool lacks_offset = false;  ///< started_us may be a local time
};

[[nodiscard]] RowStamp stamp_of(const CleanPour& pour);

/// Dates the rows of one batch, given in the order of their seqs (docs/reference/pour-time.md).
/// Every result has a latest_us, and none is dated after the batch's arrival.
[[nodiscard]] std::vector<PourTime> pour_times(
    const std::vector<RowStamp>& rows, const ClockView& clock
);

/// The same for a pour without neighbours.
[[nodiscard]] PourTime pour_time(const CleanPour& pour, const ClockView& clock);

/// The time of a pour that can't be read: when it came.
[[nodiscard]] PourTime receipt_time(std::int64_t received_us) noexcept;

}  // namespace tapline::settle
