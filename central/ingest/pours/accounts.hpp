// Looks up the guests and kegs of a correction through the settling rules.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "central/ingest/pours/settled_pour.hpp"
#include "central/ingest/pours/store.hpp"

namespace tapline::pours {

/// The columns of the section `payer`.
struct PayerState {
    std::string guest_id;
    std::optional<bool> active;
    std::optional<std::int64_t> balance_cents;
    std::string visit_id;
};

/// The columns of the section `keg`.
struct KegState {
    std::string keg_id;
    std::string status;
    std::optional<std::int64_t> left_ml;
    std::optional<std::int64_t> price_cents_per_liter;  ///< at the time that was asked for
};

// These two return nullopt if the key is unknown or malformed, or if the rules lack the section.
[[nodiscard]] std::optional<PayerState> read_payer(const Store& store, const std::string& guest_id);
[[nodiscard]] std::optional<KegState> read_keg(
    const Store& store, const std::string& keg_id, std::int64_t time_us
);

/// Returns the key of the one guest with this key or name. Throws Error{usage, "unknown_guest" |
/// "ambiguous_guest"}, and as Store::require.
[[nodiscard]] std::string identify_guest(const Store& store, const std::string& text);

/// Returns the key of the guest who had `card` at the time of `pour`. Throws Error{usage,
/// "unknown_guest"}.
[[nodiscard]] std::string identify_holder(
    const Store& store, const std::string& card, const SettledPour& pour
);

/// Throws Error{usage, "unknown_keg"}, and as Store::require.
[[nodiscard]] KegState identify_keg(
    const Store& store, const std::string& keg_id, std::int64_t time_us
);

}  // namespace tapline::pours
