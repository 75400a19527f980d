// Finds pours that the Z report of their shift lacks. The bar makes that report only once.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "central/ingest/reconcile/books.hpp"

namespace tapline::reconcile {

/// A Z report can't be repaired, so a late pour counts as a difference only for this long.
inline constexpr int late_pour_alert_days = 7;

struct LatePour {
    std::string pour_id;
    std::string shift_id;
    std::string poured_at;  ///< ISO 8601, UTC
    std::int64_t volume_ml = 0;
    std::int64_t amount_cents = 0;
    std::string cause;  ///< after_z_report, booking_corrected or outside_shift
    bool accepted = false;
};

struct LatePours {
    std::int64_t count = 0;
    std::int64_t recent = 0;       ///< settled within late_pour_alert_days
    std::int64_t unaccepted = 0;   ///< of the recent ones; only these are a difference
    std::vector<LatePour> listed;  ///< the last settled first
};

/// Lists at most `limit` pours. Finds none in a bar without shift reports.
[[nodiscard]] LatePours find_late_pours(const Books& books, std::int64_t limit);

/// Records that `who` has dealt with all late pours, and returns how many weren't accepted before.
/// The bar must have shift reports. Call it in a WriteTransaction.
std::int64_t accept_late_pours(
    const Books& books, const std::string& who, const std::string& reason
);

}  // namespace tapline::reconcile
