// The third step of settling: writes each row's outcome.
#pragma once

#include <cstdint>
#include <vector>

#include "central/ingest/settle/gather.hpp"

namespace tapline::settle {

/// Stores and charges the pours, and frees their visits. A pour that another session has stored
/// meanwhile turns into a duplicate or a conflict. The last writes may stay in the session's queue.
void book_outcomes(
    pg::Session& session,
    std::vector<SettleRow>& rows,
    const Gathered& gathered,
    const DecideOptions& options
);

/// Puts the rejected ones of `rows` into quarantine, once each. Gives how many weren't there yet.
[[nodiscard]] std::int64_t keep_rows(pg::Session& session, const std::vector<SettleRow>& rows);

}  // namespace tapline::settle
