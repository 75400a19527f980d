// Reads today's prices through the settling rules, and finds the pours that were charged at prices
// which have since been withdrawn.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/reconcile/correct.hpp"

namespace tapline::reconcile {

/// Cents per litre, by "beer BEVERAGE_KEY" and by "tap NUMBER keg KEG_KEY".
using PriceList = std::map<std::string, std::int64_t>;

/// Rules can't list the taps. Higher numbers are read only if they are assigned to a controller.
inline constexpr int max_probed_tap = 999;

/// Throws as bar::choose_rules.
[[nodiscard]] PriceList read_price_list(pg::Session& session);

struct WithdrawnPrice {
    std::string item;  ///< a key of PriceList
    std::int64_t wrong_cents_per_liter = 0;
    std::int64_t right_cents_per_liter = 0;

    bool operator==(const WithdrawnPrice&) const = default;
};

struct Withdrawal {
    std::vector<WithdrawnPrice> prices;
    std::string from;   ///< a time before they took effect
    std::string until;  ///< a time after they were withdrawn
    /// A downgrade converted the balances at this time, and the earlier charges with them.
    std::optional<std::string> converted_at;
};

struct WithdrawnCharges {
    std::vector<MispricedPour> correctable;  ///< by guest and time
    /// The keys of other pours at these prices: edited, in a closed period, charged an amount that
    /// doesn't follow from the price, or from a keg whose beer the rules don't name.
    std::vector<std::string> doubtful;
};

/// Leaves out the pours whose amount has been corrected.
[[nodiscard]] WithdrawnCharges find_withdrawn_charges(
    const Books& books, const Withdrawal& withdrawal, const std::optional<std::string>& guest_id
);

}  // namespace tapline::reconcile
