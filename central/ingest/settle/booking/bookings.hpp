// Reads, claims and corrects the rows that staff booked by hand. Private to central/ingest/settle.
#pragma once

#include <vector>

#include "central/ingest/settle/booking/booking_match.hpp"
#include "central/ingest/settle/booking/claims.hpp"
#include "central/ingest/settle/core/settle_row.hpp"

namespace tapline::settle {

/// Returns the bookings among `open`, in the order in which they were booked.
[[nodiscard]] std::vector<Booking> read_bookings(
    pg::Session& session, const bar::Rules& rules, const OpenPours& open
);

/// Gives each booking the id of the row that claims it. rows and facts are in the same order.
void claim_bookings(
    pg::Session& session,
    const bar::Rules& rules,
    const std::vector<SettleRow>& rows,
    const std::vector<Facts>& facts
);

/// Writes `charge` into the booking, and gives the guest and the keg back what staff had booked.
/// The till gets both. The caller then charges in full.
void correct_booking(
    pg::Session& session, const bar::Rules& rules, const std::string& pour_id, const Charge& charge
);

}  // namespace tapline::settle
