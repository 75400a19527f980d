// A tap that loses power during a pour has reported its flow to the backend, but has written no
// journal row. Central writes that row itself, with the pour's own id, and lets it wait in the
// journal's quarantine under interrupted_epoch. Private to central/ingest/settle.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/pipeline.hpp"
#include "central/ingest/settle/core/settle_row.hpp"
#include "central/ingest/settle/core/tap_session.hpp"

namespace tapline::settle {

[[nodiscard]] Rejection interruption_of(const CleanPour& pour);

/// Does nothing if the quarantine has this pour already.
void quarantine_interrupted(
    pg::Session& session, const std::string& journal_id, const ReportedFlow& flow
);

/// Whether a booking of this time may be for another pour of the journal: one that is still on the
/// device, or that waits in quarantine.
[[nodiscard]] bool may_be_booked_for_other(
    pg::Session& session, const SettleRow& interrupted, std::int64_t booked_us
);

/// Asks which of the late rows were written off as interrupted.
[[nodiscard]] pg::Pending queue_waived_ids(
    pg::Session& session, const std::vector<SettleRow>& rows
);

/// Makes duplicates of those.
void decide_waived_rows(const pg::Pending& waived_ids, std::vector<SettleRow>& rows);

}  // namespace tapline::settle
