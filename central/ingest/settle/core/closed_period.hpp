// Keeps late pours from being charged on records that were deleted, archived or erased
// (docs/reference/retention.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "central/db/pg/pipeline.hpp"
#include "central/db/pg/session.hpp"
#include "central/ingest/settle/core/settle_row.hpp"

namespace tapline::settle {

inline constexpr std::string_view closed_period_code = "closed_period";
inline constexpr std::string_view history_missing_code = "history_missing";

/// Microseconds since 1970 UTC; nullopt if nothing was closed, archived or erased.
struct RetentionLimits {
    std::optional<std::int64_t> closed_through_us;
    std::optional<std::int64_t> archived_through_us;  ///< the newest archived history entry
    std::optional<std::int64_t> erased_through_us;    ///< the newest erased one
};

/// Call it after the history has been read, so that an archive that runs meanwhile is noticed.
[[nodiscard]] RetentionLimits read_retention_limits(pg::Session& session);

/// The two halves of read_retention_limits(). The second reads again if a statement ran in between.
[[nodiscard]] pg::Pending queue_retention_limits(pg::Session& session);
[[nodiscard]] RetentionLimits current_retention_limits(const pg::Pending& queued);

/// Whether this moment lies in a closed period, or before the erasure of a holder of this card.
[[nodiscard]] bool is_closed_or_erased(
    pg::Session& session,
    const RetentionLimits& limits,
    const std::string& card_uid,
    std::int64_t time_us
);

/// Returns why a valid pour that isn't in the bar's tables has to wait, if it does. It runs a
/// statement only for a pour that may be older than an erasure.
[[nodiscard]] std::optional<Rejection> check_retention(
    pg::Session& session,
    const RetentionLimits& limits,
    const SettleRow& row,
    const DecideOptions& options
);

}  // namespace tapline::settle
