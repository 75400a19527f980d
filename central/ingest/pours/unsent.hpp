// Finds the devices that may still hold pours, and the business days that would lack those pours.
// Every report of takings uses this, so that they agree on which days are complete.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/pours/bar_days.hpp"

namespace tapline::pours {

/// Days are written as 2026-11-20, and both are included.
struct UnsentPours {
    std::string device;
    std::string bar;
    std::string first_day;
    std::string last_day;
    std::int64_t waiting_pours = 0;  ///< as last reported; 0 if the device is only silent

    /// Whether it concerns any day from `from` through `through`.
    [[nodiscard]] bool overlaps(const std::string& from, const std::string& through) const {
        return first_day <= through && last_day >= from;
    }
};

/// Lists each journal that last reported waiting pours, and each device whose bar has been open
/// since it fell silent. A bar without opening hours counts as always open. Retired and revoked
/// devices, and retired journals, are left out.
[[nodiscard]] std::vector<UnsentPours> find_unsent_pours(pg::Session& session, const BarDays& days);

}  // namespace tapline::pours
