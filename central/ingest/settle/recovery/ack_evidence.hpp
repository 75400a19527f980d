// Puts the evidence of charges (evidence.hpp) into central's answers.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/settle/core/prepare.hpp"
#include "central/ingest/settle/core/settle_row.hpp"
#include "central/ingest/settle/recovery/evidence.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

/// Returns evidence for the charged rows of `batch`, in ascending order. `settled` holds its last
/// rows, which this transaction has decided. Rows that were settled before, whose ack was lost or
/// went to another epoch, are looked up in the receipts.
[[nodiscard]] std::vector<wire::ChargeEvidence> sign_batch(
    pg::Session& session,
    EvidenceSigner& signer,
    const Prepared& batch,
    std::span<const SettleRow> settled
);

/// Returns the pours that have left the quarantine since the release `after_id`, with evidence for
/// the charged ones if the database has a key.
[[nodiscard]] std::vector<wire::Released> read_releases(
    pg::Session& session, const std::string& journal_id, std::int64_t epoch, std::int64_t after_id
);

}  // namespace tapline::settle
