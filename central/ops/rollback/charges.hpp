// Finds the guests who paid a price that a rolled-back change had set. A rollback keeps every
// charge, so somebody has to decide whether to correct them.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "central/ops/rollback/withdrawn_prices.hpp"

namespace tapline::change {

/// Returns today's RecordedPrices, or null if the settling rules can't read them, as in a
/// half-migrated schema.
[[nodiscard]] Json read_prices(const pg::ConnectOptions& connect);

struct ChangeCharges : reconcile::WithdrawnCharges {
    std::vector<reconcile::WithdrawnPrice> prices;
    std::vector<std::string> warnings;  ///< to read before booking the differences
};

/// Throws Error{refused, "wrong_state"} unless the change is rolled back, Error{refused,
/// "no_prices"} if its rollback recorded no prices, and as reconcile::Books.
[[nodiscard]] ChangeCharges find_change_charges(
    pg::Session& session, const Record& record, const std::optional<std::string>& guest_id
);

}  // namespace tapline::change
