// A tap that loses power during a pour writes no journal row, or can't send it. Central builds a
// row from what the backend knows, with the pour's own id if the tap has reported flow, and lets it
// wait in the journal's quarantine under interrupted_epoch. Private to central/ingest/settle.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/pipeline.hpp"
#include "central/ingest/settle/core/settle_row.hpp"
#include "central/ingest/settle/core/tap_session.hpp"

namespace tapline::settle {

[[nodiscard]] Rejection interruption_of(const CleanPour& pour);

/// Does nothing if the quarantine has this pour already, or if it is older than the device's use of
/// tapline.
void quarantine_interrupted(
    pg::Session& session, const std::string& journal_id, const ReportedFlow& flow
);

/// What stands for an authorisation at which the tap has reported no flow.
[[nodiscard]] ReportedFlow unreported_flow(
    std::int64_t tap_id, const std::string& card, std::int64_t authorised_us
);

/// Whether the tap's own row waits in quarantine, or was decided there.
[[nodiscard]] bool has_arrived_in_quarantine(pg::Session& session, const CleanPour& interrupted);

/// Whether the journal has neither sent a later pour nor been empty since this time.
[[nodiscard]] bool device_may_hold_pour(
    pg::Session& session, const std::string& journal_id, std::int64_t poured_us
);

/// Whether a booking of this time may be for another pour of the journal: one that is still on the
/// device, or that waits in quarantine. An operator needn't wait for a device that had none.
[[nodiscard]] bool may_be_booked_for_other(
    pg::Session& session, const SettleRow& interrupted, std::int64_t booked_us, bool by_operator
);

/// Asks for the decisions that may concern the late rows, and that left no row with their id in the
/// bar's table: waivers, and charges without a flow report.
[[nodiscard]] pg::Pending queue_earlier_decisions(
    pg::Session& session, const std::vector<SettleRow>& rows
);

/// Gives each row the first of these decisions that may be for it.
void add_earlier_decisions(
    pg::Session& session,
    const pg::Pending& decisions,
    std::vector<SettleRow>& rows,
    const std::vector<Facts>& facts,
    const DecideOptions& options
);

}  // namespace tapline::settle
