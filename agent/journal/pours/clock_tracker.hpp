// Watches the clock while pours are written, and decides when its notes are worth a write.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/journal/pours/boot_clock.hpp"
#include "agent/journal/pours/clock_reading.hpp"
#include "agent/journal/pours/rows.hpp"
#include "common/wire/wire.hpp"

namespace tapline::journal {

/// How many rows one observation compares with the clock, after a step or a restart.
inline constexpr std::int64_t max_rows_verified = 1'000;

/// Until it is given a ClockSource, it only reports what is stored.
class ClockTracker {
  public:
    /// Both outlive this.
    ClockTracker(Database& database, Rows& rows);

    /// Starts or resumes observing the source's boot. Doesn't write.
    void watch(ClockSource source);
    /// For readers, which may run on another machine: only resumes the newest stored boot.
    void watch_if_current(ClockSource source);

    void stop_watching() noexcept { source_.reset(); }

    /// Doesn't write. Returns whether the measurement is worth a call of save().
    bool add_measurement(const ClockMeasurement& measured, bool has_backlog);

    /// Writes new boots, steps and rows in a transaction of its own. Returns whether it wrote.
    bool save();
    /// Adds the unsaved notes to a transaction that the agent makes anyway, and commits it.
    void commit_with_notes(Transaction& transaction);

    /// wire::Batch::boots for rows that have just been read, including unsaved notes.
    [[nodiscard]] std::vector<wire::Boot> boots_of(Seq first, Seq last);

  private:
    [[nodiscard]] bool is_newest_boot(const ClockSource& source) const;
    void begin_boot(const ClockSource& source);
    void observe();
    void account_for(Seq newest, const ClockReading& now, bool resumed);
    /// By how much the best measurement improves on the stored one.
    [[nodiscard]] std::int64_t unsaved_precision_ms() const;

    Database& database_;
    Rows& rows_;
    std::vector<BootClock> boots_;  ///< oldest first; with a source, the last one is running
    std::optional<ClockSource> source_;
    bool resumed_ = false;  ///< nobody has watched the clock since the latest observation
    /// When a step was noticed, until the next row arrives: its INSERT may precede the step.
    std::optional<std::int64_t> stepped_mono_ms_;

    bool boots_changed_ = false;
    Seq saved_seq_ = 0;
    std::optional<ClockMeasurement> saved_measurement_;
};

}  // namespace tapline::journal
