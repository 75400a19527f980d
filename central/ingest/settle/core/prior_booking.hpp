// A pour that somebody else booked before its journal row arrived: the bar's backend, staff by
// hand, or the tap's old sync loop. Its receipt records that booking, and charges nobody. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "central/ingest/settle/core/decision.hpp"

namespace tapline::settle {

struct PriorBooking {
    // These are the columns of the section `booked pours`, in order.
    std::string pour_id;
    std::string guest_id;
    std::string keg_id;
    std::int64_t volume_ml = 0;
    std::int64_t amount_cents = 0;
    std::int64_t price_cents_per_liter = 0;
    bool by_hand = false;
    bool refused = false;  ///< the backend stored the pour, but charged nobody and drew no beer
    std::int64_t authorised_us = 0;
    std::int64_t booked_us = 0;

    bool during_hold = false;
    /// It precedes tapline's installation, so the opening balances already include it.
    bool before_opening = false;
};

/// `expected` is what tapline would have charged, if it can tell. A difference is flagged.
[[nodiscard]] Charge receipt_of_booking(
    const CleanPour& pour, const PriorBooking& booking, const std::optional<Charge>& expected
);

/// An undated pour takes the time of its booking, so that it counts on the right day.
[[nodiscard]] PourTime time_of_booked_pour(PourTime time, const PriorBooking& booking);

}  // namespace tapline::settle
