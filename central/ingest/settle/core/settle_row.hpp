// One row on its way through settling.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/settle/core/decision.hpp"
#include "central/ingest/settle/core/pour_time.hpp"
#include "central/ingest/settle/core/prior_booking.hpp"
#include "common/row_hash.hpp"

namespace tapline::settle {

/// No journal has this epoch. It holds the pours that only a tap's flow reports tell of.
inline constexpr std::int64_t interrupted_epoch = 0;
/// There, the places above this one hold authorisations for which the tap reported no flow.
inline constexpr Seq last_reported_seq = Seq{1} << 48;

/// What a person has charged or waived for a pour that seemed interrupted, before its row arrived.
struct EarlierDecision {
    std::int64_t volume_ml = 0;
    bool has_same_id = true;   ///< otherwise it only may have been this pour
    bool took_id = false;      ///< the bar's table has a row with this pour's id
    bool was_amended = false;  ///< its volume was corrected afterwards
    std::string pour_id{};     ///< empty if it was waived
};

/// An earlier row with the same pour id or the same row hash, from whichever journal.
struct Twin {
    std::int64_t quarantine_id = 0;  ///< 0 if it was settled
    bool waits = false;
    Rejection reason{};
    std::string pour_id{};
    bool is_own_journal = false;
    bool has_same_hash = true;
    bool has_same_values = true;
};

/// Where the bar's row with this pour's id came from. It is read only if their values differ.
struct Origin {
    bool is_this_pour = false;  ///< it was settled from these very values, which a person changed
    bool was_interrupted = false;
    std::optional<ExistingPour> uncorrected;
};

/// What gathering finds out about a row, besides its Facts.
struct Background {
    std::vector<Twin> twins;
    Origin origin;
    std::optional<EarlierDecision> earlier_decision;
    bool is_known = false;  ///< these decide it, so it needs no payer and frees no visit
    std::optional<PriorBooking> prior_booking;  ///< somebody else has booked it under its id
    /// When it was authorised, if the backend had refused it and its row is pending again.
    std::optional<std::int64_t> reopened_us;
    /// Its pending row is no newer than this, because the backend has used a row of that time for
    /// this pour, or for a later one of its card and tap.
    std::int64_t latest_pending_us = INT64_MAX;
    std::optional<PourTime> narrowed;  ///< set if the bar's records say more than its own time
    std::optional<PriorBooking> hand_booking;  ///< that RowReview::match names
    bool booking_may_be_for_other = false;
    /// The facts at the time of its booking's authorisation, if its own are in doubt.
    std::shared_ptr<const Facts> facts_of_booking;
    std::vector<std::string> void_prices;  ///< pending rows whose price was only temporary
    bool has_arrived = false;  ///< for an interrupted pour: the tap's own row is in quarantine
};

/// What becomes of a row. A Charge is settled under `pour_id`, and keep_rows() stores a Rejection.
struct RowOutcome {
    Decision decision = NoSale{};
    std::string pour_id{};
    bool authorised = false;      ///< the bar had a row waiting for it, whose id pour_id is
    bool claims_booking = false;  ///< pour_id is a row booked by hand
    bool booked = false;          ///< book_rows() has inserted its row, under pour_id
    /// Its Charge then only describes this booking, and nothing but the receipt is written.
    std::optional<PriorBooking> prior_booking{};
    std::optional<PourTime> booked_time{};
    std::optional<EarlierDecision> earlier_decision{};  ///< it waits with the rest of its volume
    std::int64_t replaces_id = 0;  ///< the waiting copy that leaves the quarantine for it
};

/// The pointers are the caller's and outlive the call.
struct SettleRow {
    const std::string* journal_id = nullptr;
    std::int64_t epoch = 0;
    const std::string* revision = nullptr;
    const RawPour* raw = nullptr;
    const RowHash* hash = nullptr;
    const CheckedPour* pour = nullptr;
    const PourTime* time = nullptr;
    bool many_epochs = false;   ///< it may have been settled in another epoch of its journal
    bool maybe_copied = false;  ///< a copy of its journal, or the original, may hold it too
    Assignment given{};
    Flags extra_flags = 0;          ///< added to the receipt's flags
    bool was_acknowledged = false;  ///< the agent says that a central has acknowledged it before
    std::optional<Rejection> hold_back{};  ///< it waits for this reason instead of being charged
    Flags cleared_flags = 0;               ///< its first charge has shown that these don't apply

    /// In place of raw->more, after an operator has corrected some. Those stored stay the tap's.
    const std::vector<Column>* given_values = nullptr;

    Background found{};    ///< set by gather.cpp
    RowOutcome outcome{};  ///< what decide.cpp returns for it

    /// Null if the row was rejected.
    [[nodiscard]] const CleanPour* clean_pour() const {
        return pour != nullptr && pour->has_value() ? &**pour : nullptr;
    }

    [[nodiscard]] const std::vector<Column>& added_values() const {
        return given_values != nullptr ? *given_values : raw->more;
    }

    [[nodiscard]] bool is_interrupted() const { return epoch == interrupted_epoch; }

    [[nodiscard]] bool is_unreported() const {
        return is_interrupted() && raw->seq > last_reported_seq;
    }

    [[nodiscard]] const PourTime& best_time() const {
        return outcome.booked_time ? *outcome.booked_time
               : found.narrowed    ? *found.narrowed
                                   : *time;
    }
};

[[nodiscard]] inline std::string_view hash_bytes(const RowHash& hash) noexcept {
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-reinterpret-cast): bytes are bytes
    return {reinterpret_cast<const char*>(hash.data()), hash.size()};
}

}  // namespace tapline::settle
