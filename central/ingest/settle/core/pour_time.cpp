#include "central/ingest/settle/core/pour_time.hpp"

#include <algorithm>
#include <chrono>
#include <cstdlib>

#include "central/ingest/settle/core/clock_offset.hpp"
#include "central/ingest/settle/core/tap_session.hpp"

namespace tapline::settle {

namespace {

using std::chrono::sys_days;

constexpr std::int64_t us_of(sys_days day) {
    return std::chrono::duration_cast<std::chrono::microseconds>(day.time_since_epoch()).count();
}

constexpr std::int64_t first_plausible_us = us_of(std::chrono::year(2020) / 1 / 1);
constexpr std::int64_t end_plausible_us = us_of(std::chrono::year(2101) / 1 / 1);
constexpr std::int64_t max_pour_length_us = 600'000'000;
/// How long a tap is assumed to pour at most after a boot, before an older agent has started.
constexpr std::int64_t max_agent_start_us = 300'000'000;

/// How far a local time can be ahead of UTC.
constexpr std::int64_t max_zone_us = 14 * 3'600'000'000;

bool plausible(std::int64_t time_us) noexcept {
    return time_us >= first_plausible_us && time_us < end_plausible_us;
}

const wire::Boot* boot_of(const std::vector<wire::Boot>& boots, Seq seq) noexcept {
    const wire::Boot* found = nullptr;
    for (const auto& boot : boots) {
        if (boot.first_seq <= seq && (found == nullptr || boot.first_seq >= found->first_seq)) {
            found = &boot;
        }
    }
    return found;
}

bool was_observed(const wire::Boot& boot, Seq seq) {
    const auto contains = [seq](const wire::SeqRange& range) {
        return range.first <= seq && seq <= range.last;
    };
    return !boot.observed || (seq <= boot.observed->through_seq &&
                              std::ranges::none_of(boot.observed->unseen, contains));
}

struct PourLength {
    std::int64_t shortest_us = 0;
    std::int64_t longest_us = 0;
};

/// Each step since the previous row came either before this row's start_ts or during its pour.
PourLength length_without_steps(const wire::Boot& boot, const RowStamp& row) {
    PourLength length{INT64_MAX, 0};
    const auto consider = [&length](std::int64_t length_us) {
        if (length_us >= 0 && length_us <= max_pour_length_us) {
            length = {
                std::min(length.shortest_us, length_us), std::max(length.longest_us, length_us)};
        }
    };
    if (row.has_start_ts && later_steps_us(boot, row.seq - 1)) {
        std::int64_t length_us = row.length_us;
        consider(length_us);
        for (auto step = boot.steps.rbegin(); step != boot.steps.rend(); ++step) {
            length_us -= step->after_seq == row.seq - 1 ? step->delta_ms * 1'000 : 0;
            consider(length_us);
        }
    }
    return length.shortest_us <= length.longest_us ? length
                                                   : PourLength{row.length_us, row.length_us};
}

class BatchDater {
  public:
    BatchDater(const std::vector<RowStamp>& stamps, const ClockView& clock) : clock_(clock) {
        rows_.reserve(stamps.size());
        for (const RowStamp& stamp : stamps) {
            Row& row = rows_.emplace_back();
            row.stamp = stamp;
            row.time = receipt_time(clock.received_us);
            row.time.recorded_us = stamp.started_us;
            date_by_own_clock(row);
        }
    }

    std::vector<PourTime> run() {
        doubt_ends_of_boots();
        bound_from_above();
        bound_from_below();
        std::vector<PourTime> times;
        times.reserve(rows_.size());
        std::int64_t previous_us =
            clock_.earlier != nullptr ? clock_.earlier->time.corrected_us.value_or(0) : 0;
        for (Row& row : rows_) {
            if (!row.time.assignment_us()) {
                estimate(row, previous_us);
            }
            previous_us = row.time.corrected_us.value_or(previous_us);
            times.push_back(row.time);
        }
        return times;
    }

  private:
    struct Row {
        RowStamp stamp;
        PourTime time;
        const wire::Boot* boot = nullptr;  ///< set if its clock wrote the row's time
        std::int64_t written_us = 0;       ///< by that boot's final clock
        std::int64_t length_doubt_us = 0;  ///< by how much it may be longer than stamp.length_us
        bool may_be_of_next_boot = false;
        /// The agent has copied it from the program's own table, any time after its pour.
        bool is_copied = false;

        /// A length beyond the limits comes from a clock that was set during the pour.
        [[nodiscard]] bool has_length() const {
            return stamp.length_us >= 0 &&
                   (!stamp.has_start_ts || stamp.length_us <= max_pour_length_us);
        }

        [[nodiscard]] std::int64_t longest_us() const {
            return has_length() ? stamp.length_us + length_doubt_us : max_pour_length_us;
        }
    };

    void date_by_own_clock(Row& row) const {
        RowStamp& stamp = row.stamp;
        const auto* boot = clock_.boots != nullptr ? boot_of(*clock_.boots, stamp.seq) : nullptr;
        const auto steps_us = boot != nullptr ? later_steps_us(*boot, stamp.seq) : std::nullopt;
        row.is_copied = stamp.is_legacy && boot != nullptr;
        if (!steps_us || !stamp.started_us || !was_observed(*boot, stamp.seq) || row.is_copied ||
            stamp.lacks_offset) {
            return;
        }
        row.boot = boot;
        row.written_us = *stamp.started_us + stamp.length_us + *steps_us;
        const PourLength length = length_without_steps(*boot, stamp);
        stamp.length_us = length.shortest_us;
        row.length_doubt_us = length.longest_us - length.shortest_us;
        const std::int64_t started_us = row.written_us - stamp.length_us;
        const auto offset = clock_offset(*boot, started_us, clock_);
        const std::int64_t arrival_us = clock_.received_us;
        if (!offset || !plausible(started_us + offset->likeliest_us) ||
            started_us + offset->low_us > arrival_us) {
            return;
        }
        PourTime& time = row.time;
        const bool is_exact =
            offset->is_synchronised && started_us == stamp.started_us && row.length_doubt_us == 0;
        time.quality = is_exact ? TimeQuality::exact : TimeQuality::corrected;
        time.poured_us = std::min(started_us + offset->likeliest_us, arrival_us);
        time.corrected_us = time.poured_us;
        time.earliest_us =
            std::max(started_us - row.length_doubt_us + offset->low_us, first_plausible_us);
        time.latest_us = std::min(started_us + offset->high_us, arrival_us);
    }

    [[nodiscard]] bool has_ended(const wire::Boot& boot) const {
        if (clock_.sample != nullptr && !clock_.sample->boot_id.empty()) {
            return clock_.sample->boot_id != boot.boot_id;
        }
        return &boot != &clock_.boots->back();
    }

    /// An older agent counts the rows written before its start as the previous boot's. A Pi goes on
    /// from the time that it saved, so they look like that boot's last minutes.
    void doubt_ends_of_boots() {
        const Row* last = nullptr;
        for (auto row = rows_.rbegin(); row != rows_.rend(); ++row) {
            if (!row->time.assignment_us() || row->boot->observed || !has_ended(*row->boot)) {
                continue;
            }
            if (last == nullptr || last->boot != row->boot) {
                last = &*row;
            }
            if (std::abs(last->written_us - row->written_us) <= max_agent_start_us) {
                row->may_be_of_next_boot = true;
                row->time.quality = TimeQuality::corrected;
            }
        }
    }

    /// Even a wrong clock measures the time between two rows of one boot.
    static std::int64_t least_gap_us(const Row& earlier, const Row& later) {
        if (earlier.boot == nullptr || earlier.boot != later.boot || !earlier.boot->observed) {
            return 0;
        }
        const std::int64_t gap_us = later.written_us - earlier.written_us;
        return std::max<std::int64_t>(gap_us - max_drift_us(gap_us) - clock_margin_us, 0);
    }

    struct Bounds {
        std::optional<std::int64_t> earliest_us;
        std::int64_t latest_us = 0;
    };

    /// When the row was written, by the agent's notes of which rows existed at what time.
    [[nodiscard]] Bounds written_between(Seq seq) const {
        Bounds bounds{std::nullopt, clock_.received_us};
        if (clock_.boots == nullptr) {
            return bounds;
        }
        for (const wire::Boot& boot : *clock_.boots) {
            const bool is_before = seq < boot.first_seq;
            if (!boot.observed || (!is_before && seq <= boot.observed->through_seq)) {
                continue;
            }
            const std::int64_t at_us =
                (is_before ? boot.observed->from_ms : boot.observed->until_ms) * 1'000;
            const auto offset = clock_offset(boot, at_us, clock_);
            if (!offset || !plausible(at_us + offset->low_us)) {
                continue;
            }
            if (is_before) {
                bounds.latest_us = std::min(bounds.latest_us, at_us + offset->high_us);
            } else {
                bounds.earliest_us =
                    std::max(bounds.earliest_us, std::optional(at_us + offset->low_us));
            }
        }
        return bounds;
    }

    // Seqs give the order in which rows were written, so both passes carry that time along.
    void bound_from_above() {
        std::int64_t written_us = clock_.received_us;
        for (std::size_t i = rows_.size(); i-- > 0;) {
            Row& row = rows_[i];
            if (row.time.assignment_us() && !row.may_be_of_next_boot) {
                written_us = std::min(*row.time.latest_us + row.longest_us(), clock_.received_us);
                continue;
            }
            const std::int64_t gap_us = i + 1 < rows_.size() ? least_gap_us(row, rows_[i + 1]) : 0;
            written_us -= plausible(written_us - gap_us) ? gap_us : 0;
            written_us = std::min(written_us, written_between(row.stamp.seq).latest_us);
            row.time.latest_us =
                row.may_be_of_next_boot ? std::max(*row.time.latest_us, written_us) : written_us;
        }
    }

    void bound_from_below() {
        auto written_us =
            clock_.earlier != nullptr ? clock_.earlier->time.earliest_us : std::nullopt;
        for (std::size_t i = 0; i < rows_.size(); ++i) {
            Row& row = rows_[i];
            if (row.time.assignment_us()) {
                written_us = *row.time.earliest_us + (row.has_length() ? row.stamp.length_us : 0);
                continue;
            }
            if (row.is_copied) {
                continue;
            }
            if (written_us && i > 0) {
                *written_us += least_gap_us(rows_[i - 1], row);
            }
            written_us = std::max(written_us, written_between(row.stamp.seq).earliest_us);
            if (written_us && *written_us - row.longest_us() > *row.time.latest_us) {
                // One of the bounds is wrong, and nothing says which.
                written_us.reset();
                row.time.latest_us = clock_.received_us;
            }
            if (written_us) {
                row.time.earliest_us = *written_us - row.longest_us();
            }
        }
    }

    /// The bounds include margins, but reports shouldn't list a pour before the previous one.
    void estimate(Row& row, std::int64_t previous_us) const {
        PourTime& time = row.time;
        time.poured_us = *time.latest_us;
        if (!time.recorded_us) {
            return;
        }
        if (time.earliest_us) {
            time.quality = TimeQuality::bounded;
            const std::int64_t likely_us = std::max(*time.recorded_us, previous_us);
            time.poured_us = std::clamp(likely_us, *time.earliest_us, *time.latest_us);
            time.corrected_us = time.poured_us;
            return;
        }
        const RowStamp& stamp = row.stamp;
        const std::int64_t earliest_us = *time.recorded_us - (stamp.lacks_offset ? max_zone_us : 0);
        if (!plausible(*time.recorded_us) || earliest_us > *time.latest_us) {
            return;
        }
        // Nothing else limits the age of a row from before adoption. An unset clock is behind.
        if (stamp.is_legacy) {
            time.earliest_us = earliest_us - clocks_differ_us;
        }
        // A later row keeps its upper bound, which can't precede the adoption, unless it was copied
        // in by hand. Without a dated boot that bound is only the batch's arrival, which says less
        // than the row.
        if (stamp.is_legacy || !stamp.has_recorded_at || !has_dated_boot()) {
            time.poured_us = std::min(*time.recorded_us, *time.latest_us);
        }
    }

    [[nodiscard]] bool has_dated_boot() const {
        return clock_.boots != nullptr && std::ranges::any_of(*clock_.boots, [](const auto& boot) {
                   return boot.observed && (boot.exchange || boot.synchronized);
               });
    }

    const ClockView& clock_;
    std::vector<Row> rows_;
};

}  // namespace

std::string_view to_string(TimeQuality quality) noexcept {
    switch (quality) {
        case TimeQuality::exact:
            return "exact";
        case TimeQuality::corrected:
            return "corrected";
        case TimeQuality::bounded:
            return "bounded";
        case TimeQuality::unknown:
            return "unknown";
    }
    return "unknown";
}

TimeQuality time_quality(std::string_view text) noexcept {
    if (text == "exact") {
        return TimeQuality::exact;
    }
    if (text == "corrected") {
        return TimeQuality::corrected;
    }
    return text == "bounded" ? TimeQuality::bounded : TimeQuality::unknown;
}

PourTime receipt_time(std::int64_t received_us) noexcept {
    PourTime time;
    time.poured_us = received_us;
    time.latest_us = received_us;
    return time;
}

RowStamp stamp_of(const CleanPour& pour) {
    RowStamp stamp;
    stamp.seq = pour.seq;
    stamp.is_legacy = pour.legacy_status.has_value();
    stamp.has_recorded_at = pour.recorded_us.has_value();
    stamp.lacks_offset = pour.lacks_offset;
    stamp.length_us = pour.duration_ms.value_or(0) * 1'000;
    const auto written_us = pour.recorded_us ? pour.recorded_us : pour.end_us;
    if (pour.start_us) {
        stamp.started_us = pour.start_us;
        stamp.has_start_ts = true;
        if (written_us) {
            stamp.length_us = *written_us - *pour.start_us;
        }
    } else if (pour.recorded_us && pour.end_us && plausible(*pour.end_us) && *pour.end_us < *pour.recorded_us) {
        // The row may have been written long after its pour.
        stamp.started_us = *pour.end_us - stamp.length_us;
        stamp.has_start_ts = true;
        stamp.length_us = *pour.recorded_us - *stamp.started_us;
    } else if (written_us) {
        stamp.started_us = *written_us - stamp.length_us;
    }
    if (stamp.started_us < us_of(std::chrono::year(1) / 1 / 1)) {
        stamp.started_us.reset();  // It couldn't be stored as a timestamp.
    }
    return stamp;
}

std::vector<PourTime> pour_times(const std::vector<RowStamp>& rows, const ClockView& clock) {
    return BatchDater(rows, clock).run();
}

PourTime pour_time(const CleanPour& pour, const ClockView& clock) {
    return pour_times({stamp_of(pour)}, clock).front();
}

}  // namespace tapline::settle
