// Rows -> pours, receipts, charges and draw-downs, inside a transaction that the caller holds. Both
// settling and the quarantine's verbs go through here, so that there is one way to charge.
#pragma once

#include <vector>

#include "central/ingest/settle/core/settle_row.hpp"

namespace tapline::settle {

struct FoundFacts;

/// The points at which transactions that overlap coordinate their work.
class RowHooks {
  public:
    virtual ~RowHooks() = default;

    /// The rows have their facts, and nothing in the bar's tables is locked or written yet.
    virtual void before_locks(
        pg::Session& session,
        std::vector<SettleRow>& rows,
        FoundFacts& found,
        const DecideOptions& options
    ) = 0;
    /// Each row has its decision, and nobody is charged yet.
    virtual void after_decisions(std::vector<SettleRow>& rows) = 0;
};

/// Set-based: the number of statements doesn't grow with ordinary rows. Throws what the session
/// throws; the transaction (or savepoint) must be rolled back then.
void settle_rows(pg::Session& session, std::vector<SettleRow>& rows, const DecideOptions& options);

/// The same, but the last writes may stay in the session's queue (pg/pipeline.hpp). The rows'
/// decisions are final. `chosen` and `hooks` may be null.
void queue_rows(
    pg::Session& session,
    std::vector<SettleRow>& rows,
    const DecideOptions& options,
    const bar::Chosen* chosen,
    RowHooks* hooks
);

}  // namespace tapline::settle
