#include "agent/journal/pours/clock_tracker.hpp"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include <fmt/format.h>

#include "agent/journal/pours/clock_notes.hpp"
#include "common/pour.hpp"

namespace tapline::journal {

namespace {

/// A row gets its time at the INSERT, and becomes visible when a slow SD card has synced it.
constexpr std::int64_t commit_delay_ms = 2'000;

// How much better a measurement must be to be stored. Drift alone gets there in 42 minutes,
// 3 hours and 28 hours.
constexpr std::int64_t gain_in_other_write_ms = 250;
constexpr std::int64_t gain_with_backlog_ms = 1'000;
constexpr std::int64_t gain_when_idle_ms = 10'000;

std::vector<TimedPour> read_row_times(Database& database, Seq after, Seq through) {
    std::vector<TimedPour> rows;
    auto row = database.prepare(
        "SELECT seq, recorded_at FROM pours WHERE seq > ?1 AND seq <= ?2 ORDER BY seq LIMIT ?3"
    );
    row.bind(1, after).bind(2, through).bind(3, max_rows_verified);
    while (row.step()) {
        TimedPour& pour = rows.emplace_back();
        pour.seq = row.integer(0);
        if (const auto recorded_us = parse_timestamp_us(row.text(1))) {
            pour.recorded_ms = *recorded_us / 1'000;
        }
    }
    return rows;
}

/// Boots without pours go first, so that a reboot loop doesn't push out the notes of a backlog.
void drop_one_boot(std::vector<BootClock>& boots) {
    const auto empty =
        std::adjacent_find(boots.begin(), boots.end(), [](const auto& boot, const auto& next) {
            return boot.first_seq == next.first_seq;
        });
    boots.erase(empty == boots.end() ? boots.begin() : empty);
}

}  // namespace

ClockTracker::ClockTracker(Database& database, Rows& rows)
    : database_(database), rows_(rows), boots_(read_boots(database)) {}

bool ClockTracker::is_newest_boot(const ClockSource& source) const {
    if (boots_.empty() || source.boot_id.empty()) {
        return false;
    }
    const BootClock& boot = boots_.back();
    return boot.boot_id == source.boot_id && boot.latest.mono_ms <= source.read().mono_ms &&
           std::max(boot.latest.seq, boot.first_seq - 1) <= rows_.max_seq();
}

void ClockTracker::watch(ClockSource source) {
    if (source_ && source_->boot_id == source.boot_id) {
        return;
    }
    if (!is_newest_boot(source)) {
        begin_boot(source);
    }
    BootClock& boot = boots_.back();
    resumed_ = boot.observed;
    if (!boot.observed) {
        const Seq newest = rows_.max_seq();
        boot.start_observing(newest, source.read());
        boots_changed_ = true;
    }
    saved_seq_ = boot.latest.seq;
    saved_measurement_ = boot.central;
    source_ = std::move(source);
}

void ClockTracker::watch_if_current(ClockSource source) {
    if (is_newest_boot(source) && boots_.back().observed) {
        watch(std::move(source));
    }
}

void ClockTracker::begin_boot(const ClockSource& source) {
    const Seq newest = rows_.max_seq();
    // If the file has lost its last rows, their numbers are given again in this boot.
    std::erase_if(boots_, [newest](const auto& boot) { return boot.first_seq > newest + 1; });
    for (auto& boot : boots_) {
        boot.latest.seq = std::min(boot.latest.seq, newest);
        // The journal was in another machine meanwhile, or the kernel gives no boot id.
        if (boot.boot_id == source.boot_id) {
            boot.boot_id += fmt::format("@{}.{}", boot.first_seq, boot.started_mono_ms);
        }
    }
    BootClock& boot = boots_.emplace_back();
    boot.boot_id = source.boot_id;
    boot.first_seq = newest + 1;
    while (boots_.size() > max_boots_kept) {
        drop_one_boot(boots_);
    }
}

void ClockTracker::observe() {
    if (!source_) {
        return;
    }
    // The flag stays set if a read fails.
    const bool resumed = std::exchange(resumed_, true);
    // In this order, a step that precedes the flag or the newest row shows in `now`.
    const bool synchronized = source_->synchronized();
    const std::int64_t before_ms = source_->read().mono_ms;
    const Seq newest = rows_.max_seq();
    const ClockReading now = source_->read();
    account_for(newest, now, resumed);
    BootClock& boot = boots_.back();
    boot.latest = {newest, before_ms};
    if (std::exchange(boot.synchronized, synchronized) != synchronized) {
        boots_changed_ = true;
    }
    resumed_ = false;
}

void ClockTracker::account_for(Seq newest, const ClockReading& now, bool resumed) {
    BootClock& boot = boots_.back();
    const bool stepped = is_clock_step(now.origin_ms(), boot.origin_ms());
    if (!stepped && (newest <= boot.latest.seq || !(resumed || stepped_mono_ms_))) {
        return;
    }
    const auto rows = read_row_times(database_, boot.latest.seq, newest);
    const std::int64_t since_ms = stepped_mono_ms_.value_or(boot.latest.mono_ms - commit_delay_ms);
    const auto unseen_before = boot.unseen;
    if (stepped) {
        boot.add_step(rows, since_ms, now);
        stepped_mono_ms_ = now.mono_ms;
    } else {
        boot.verify(rows, since_ms, now);
        stepped_mono_ms_.reset();
    }
    if (stepped || boot.unseen != unseen_before) {
        // While no agent ran there may have been several steps, of which only the sum shows.
        const bool none_known = (stepped && resumed) || rows.empty();
        boot.mark_unseen({(none_known ? boot.latest.seq : rows.back().seq) + 1, newest});
        boots_changed_ = true;
    }
}

std::int64_t ClockTracker::unsaved_precision_ms() const {
    const auto& best = boots_.back().central;
    if (!best) {
        return 0;
    }
    if (!saved_measurement_) {
        return wire::max_clock_ms;
    }
    const std::int64_t difference_ms = std::abs(best->origin_ms - saved_measurement_->origin_ms);
    return std::max(saved_measurement_->error_at(best->mono_ms), difference_ms) - best->error_ms;
}

bool ClockTracker::add_measurement(const ClockMeasurement& measured, bool has_backlog) {
    if (!source_) {
        return false;
    }
    observe();
    boots_.back().add_measurement(measured);
    if (unsaved_precision_ms() > (has_backlog ? gain_with_backlog_ms : gain_when_idle_ms)) {
        boots_changed_ = true;
    }
    return boots_changed_;
}

bool ClockTracker::save() {
    observe();
    if (!source_ || (!boots_changed_ && boots_.back().latest.seq == saved_seq_)) {
        return false;
    }
    Transaction transaction(database_, Manners::readers_first);
    commit_with_notes(transaction);
    return true;
}

void ClockTracker::commit_with_notes(Transaction& transaction) {
    if (!source_) {
        transaction.commit();
        return;
    }
    observe();
    const BootClock& boot = boots_.back();
    const bool all_boots = boots_changed_ || unsaved_precision_ms() > gain_in_other_write_ms;
    if (all_boots) {
        write_boots(database_, boots_);
    }
    if (boot.latest.seq != saved_seq_) {
        write_observation(database_, boot, saved_seq_);
    }
    transaction.commit();
    saved_seq_ = boot.latest.seq;
    boots_changed_ = false;
    if (all_boots) {
        saved_measurement_ = boot.central;
    }
}

std::vector<wire::Boot> ClockTracker::boots_of(Seq first, Seq last) {
    observe();
    const auto own = boots_between(boots_, first, last);
    const bool last_observed =
        !own.empty() && own.back().observed && own.back().observed->through_seq >= last;
    const bool unmeasured = std::ranges::any_of(own, [](const auto& boot) {
        return boot.synchronized && !boot.exchange;
    });
    // Another boot's exchange shows whether this device's time server can be believed.
    const auto reference = std::find_if(boots_.rbegin(), boots_.rend(), [](const auto& boot) {
        return boot.synchronized && boot.central;
    });
    std::vector<wire::Boot> boots;
    bool needs_upper_bound = !last_observed;
    for (const auto& boot : boots_) {
        const bool is_own = std::ranges::count(own, boot.boot_id, &wire::Boot::boot_id) > 0;
        const bool is_reference = unmeasured && reference != boots_.rend() && &boot == &*reference;
        const bool is_bound = needs_upper_bound && boot.first_seq > last;
        if (is_own || is_reference || is_bound) {
            boots.push_back(boot.to_wire(first));
        }
        needs_upper_bound = needs_upper_bound && !(is_bound && boot.central);
    }
    return boots;
}

}  // namespace tapline::journal
