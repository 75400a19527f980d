// Formats the list of guests who paid the prices of a rolled-back change. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "central/ops/rollback/charges.hpp"

namespace tapline::cli {

/// One line for each guest, the largest differences first, and the total.
[[nodiscard]] std::string change_charges_text(
    const std::string& change_id, const change::ChangeCharges& charges, std::int64_t max_guests
);

[[nodiscard]] change::Json change_charges_json(const change::ChangeCharges& charges, bool booked);

}  // namespace tapline::cli
