// Finds the rows of the bar's pours that somebody else has booked and that have no receipt yet.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "central/ingest/settle/rows.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

/// Looks up the pour_id of each row, which must be valid. It leaves out the bookings of closed
/// periods, whose books are final, and those of erased guests.
[[nodiscard]] std::map<std::string, PriorBooking> read_prior_bookings(
    pg::Session& session, const bar::Rules& rules, const std::vector<const SettleRow*>& rows
);

/// Sets SettleRow::prior_booking of the rows whose id the bar has. A pour that the backend refused
/// becomes a pending row again, and is then settled like any other.
void find_prior_bookings(
    pg::Session& session,
    const bar::Rules& rules,
    std::vector<SettleRow>& rows,
    std::vector<Facts>& facts,
    const DecideOptions& options
);

/// Whether a row up to `cursor` has neither a receipt nor a place in quarantine.
[[nodiscard]] bool lacks_records(pg::Session& session, const wire::Batch& batch, Seq cursor);

struct MissingRecords {
    std::int64_t receipts = 0;
    std::int64_t unpaid = 0;  ///< the backend had refused them, and they now wait in quarantine
};

/// For the rows up to `cursor` that an earlier release acknowledged without a receipt. It charges
/// nobody. Call it in a settling transaction.
[[nodiscard]] MissingRecords store_missing_receipts(
    pg::Session& session, const wire::Batch& batch, Seq cursor, const DecideOptions& options
);

}  // namespace tapline::settle
