// Finds the rows of the bar's pours that somebody else has booked and that have no receipt yet.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "central/ingest/settle/core/settle_row.hpp"

namespace tapline::settle {

/// A valid row, and the key of the bar's row that may be its booking.
struct BookedRow {
    std::string pour_id;
    const SettleRow* row = nullptr;
};

/// Returns the bookings by their keys. It leaves out the bookings of closed
/// periods, whose books are final, and those of erased guests.
[[nodiscard]] std::map<std::string, PriorBooking> read_prior_bookings(
    pg::Session& session, const bar::Rules& rules, const std::vector<BookedRow>& rows
);

/// Sets Background::prior_booking of the rows whose id the bar has. A pour that the backend refused
/// becomes a pending row again, and is then settled like any other.
void find_prior_bookings(
    pg::Session& session,
    const bar::Rules& rules,
    std::vector<SettleRow>& rows,
    std::vector<Facts>& facts,
    const DecideOptions& options
);

}  // namespace tapline::settle
