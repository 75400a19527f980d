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
};

struct LatePours {
    std::int64_t count = 0;
    std::int64_t recent = 0;       ///< settled within late_pour_alert_days
    std::vector<LatePour> listed;  ///< the last settled first
};

/// Lists at most `limit` pours. Finds none in a bar without shift reports.
[[nodiscard]] LatePours find_late_pours(const Books& books, std::int64_t limit);

}  // namespace tapline::reconcile
