// Closes a period: records the balances, keg volumes and journal totals at its end, so that
// `reconcile` needs no older row.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/reconcile/write_transaction.hpp"

namespace tapline::retention {

/// Times are ISO 8601 in UTC. The totals are those of the receipts, without corrections.
struct Period {
    std::int64_t id = 0;
    std::string ends_at;
    std::string closed_at;
    std::string who;
    std::string reason;
    std::optional<std::string> archived_at;
    std::int64_t receipts = 0;
    std::int64_t volume_ml = 0;
    std::int64_t amount_cents = 0;
};

/// The oldest comes first.
[[nodiscard]] std::vector<Period> list_periods(pg::Session& session);

struct Closing {
    Period period;
    bool changed = false;  ///< false if the last period already ends at that time
};

/// `ends_us` is in microseconds since 1970 UTC. Throws Error{usage, "future_period"},
/// Error{refused, "period_closed" | "open_transaction" | "unseen_gap" | "unseen_flags" |
/// "not_reconciled"}, and as Justification, WriteTransaction and Books.
Closing close_period(
    pg::Session& session,
    std::int64_t ends_us,
    const reconcile::Justification& justification,
    bool dry_run
);

}  // namespace tapline::retention
