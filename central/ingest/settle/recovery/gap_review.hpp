// What a person must say before a lapse can be closed: which changes were entered again, and which
// pours wait for it (docs/reference/gaps.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/settling_rules/history_triggers.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"
#include "central/ingest/settle/times/lapses.hpp"

namespace tapline::settle {

/// More changes than this are too many to answer for.
inline constexpr std::int64_t max_entered_changes = 10'000;
/// Each run shows and retries at most this many.
inline constexpr std::int64_t max_gap_pours = 100'000;

/// A handover, keg change or price change that was entered since a gap began.
struct EnteredChange {
    std::string subject;  ///< cards, kegs or prices
    std::string key;      ///< the card, the tap, or the price's key in its history
    std::string value;    ///< the guest's key, the keg's, or the price in cents per litre
    std::int64_t entered_us = 0;
    std::int64_t change_id = 0;  ///< in the history of kegs or prices
    bool is_new_card = false;    ///< the restored database didn't have it
    bool names_new_key = false;  ///< the same for the guest or keg
};

struct WaitingPour {
    std::int64_t id = 0;
    std::string card_uid;
    std::int64_t tap_id = 0;
    std::int64_t volume_ml = 0;
    std::optional<std::int64_t> earliest_us;
    std::optional<std::int64_t> latest_us;
    // Of its first charge, if that followed the history; otherwise the guest is empty.
    std::string guest_id;
    std::string keg_id;
    std::int64_t price_cents_per_liter = 0;
};

struct GapReview {
    std::optional<Gap> gap;                    ///< the open one, which is closed first
    std::vector<bar::HistoryLapse> histories;  ///< those that weren't always recorded
    /// The period and the subjects that `gap close` asks about.
    Interval period;
    std::vector<std::string> subjects;
    std::int64_t charged_unnoticed = 0;  ///< new pours, before a device revealed the gap
    bool lists_changes = true;
    std::vector<EnteredChange> changes;  ///< in the order in which they were entered
    std::vector<WaitingPour> waiting;

    [[nodiscard]] bool can_be_closed() const { return gap || !subjects.empty(); }
};

/// Returns the oldest max_gap_pours that wait because of a lapse.
[[nodiscard]] std::vector<WaitingPour> read_waiting_pours(pg::Session& session);

/// Only reads. Throws Error{refused, "too_many_changes"}.
[[nodiscard]] GapReview review_gap(
    pg::Session& session, const bar::Rules& rules, bool lists_changes = true
);

}  // namespace tapline::settle
