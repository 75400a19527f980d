// Adds the receipts that earlier releases left out for pours that others had booked.
#pragma once

#include <cstdint>

#include "central/ingest/settle/core/settle_row.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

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
