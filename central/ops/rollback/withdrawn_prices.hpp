// Works out from a change's record which prices the change set and its rollback withdrew. Pure.
#pragma once

#include <string>
#include <vector>

#include "central/ingest/reconcile/prices.hpp"
#include "central/ops/plan/plan.hpp"

namespace tapline::change {

/// The member `prices` of the events `backup`, `left`, `recovering` and `recovered`. It is null if
/// the prices couldn't be read, and missing in records of earlier releases.
struct RecordedPrices {
    std::string at;  ///< by the database's clock
    reconcile::PriceList cents_per_liter;
};

TAPLINE_JSON(RecordedPrices, at, cents_per_liter)

struct WithdrawnPrices : reconcile::Withdrawal {
    /// False if staff may have set some of them: the run served taps, was killed, or recorded none.
    bool is_certain = true;
};

/// `events` are those of the change, and `restored` are the prices after its rollback.
[[nodiscard]] WithdrawnPrices find_withdrawn_prices(
    const Plan& plan, const std::vector<Event>& events, const RecordedPrices& restored
);

/// Returns nullopt for a missing or damaged member.
[[nodiscard]] std::optional<RecordedPrices> prices_in(const Json& event_data);

}  // namespace tapline::change
