// Compares journal rows with what the bar's backend and staff recorded while those rows waited.
// Private to central/ingest/settle.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "central/ingest/settle/booking/booking_match.hpp"
#include "central/ingest/settle/booking/claims.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "central/ingest/settle/core/settle_row.hpp"

namespace tapline::settle {

struct RowReview {
    std::optional<TapSession> session;  ///< nullopt if the row says nothing new about a tap
    BookingMatch match;
    /// Beer without a journal row flowed under the same authorisation, and staff may have to book
    /// it.
    bool keep_lock = false;
    bool keep_pending_row = false;
    /// Authorisations of its visit and tap up to this time are over; nullopt if nobody knows.
    std::optional<std::int64_t> ends_through_us;
};

struct VisitReview {
    OpenPours open;
    std::vector<RowReview> rows;
    /// Authorisations without flow whose tap has since gone on to a later session.
    std::vector<Authorisation> abandoned;
    /// Flows without a journal row, each with the index of a later row of its tap.
    std::vector<std::pair<std::size_t, ReportedFlow>> interrupted;
};

/// Call it before anything is written. Rows that are known are left out.
[[nodiscard]] VisitReview review_visits(
    pg::Session& session,
    const FoundFacts& found,
    const std::vector<SettleRow>& rows,
    const pg::Pending& open_pours,
    const DecideOptions& options
);

}  // namespace tapline::settle
