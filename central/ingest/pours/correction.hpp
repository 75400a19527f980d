// Corrects a settled pour. One transaction appends a row to tapline.correction, rewrites the bar's
// row through the settling rules, and moves the money and the beer. The receipt never changes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "central/ingest/pours/settled_pour.hpp"
#include "central/ingest/pours/store.hpp"

namespace tapline::pours {

inline constexpr std::int64_t max_corrections_per_pour = 100;
inline constexpr std::size_t max_reason_bytes = 4'000;

enum class CorrectionKind {
    void_pour,  ///< volume and amount become 0
    amend,
    price,  ///< an amendment by `reconcile --correct`, which leaves the flags unseen
};

/// "void", "amend" or "price".
[[nodiscard]] std::string_view to_string(CorrectionKind kind) noexcept;

/// It names the values that the pour should have, not differences, so it is safe to repeat.
struct CorrectionRequest {
    std::string id;  ///< as in Filter
    CorrectionKind kind = CorrectionKind::amend;
    std::string guest;  ///< a key, or a name that only one guest has
    std::string card;   ///< instead of `guest`: whoever had this card at the pour's time
    std::string keg_id;
    std::optional<std::int64_t> volume_ml;
    /// By default, another keg brings its own price at the pour's time.
    std::optional<std::int64_t> price_cents_per_liter;
    /// By default, it is computed again if the volume or the price changes.
    std::optional<std::int64_t> amount_cents;
    std::string who;
    std::string reason;                                ///< a preview needs none
    std::string token;                                 ///< if set, the preview that must still hold
    std::optional<std::int64_t> expected_corrections;  ///< the same, for callers without a preview
};

struct BalanceEffect {
    std::string guest_id;
    std::string name;
    std::int64_t change_cents = 0;              ///< positive for a refund
    std::optional<std::int64_t> balance_cents;  ///< afterwards
};

struct KegEffect {
    std::string keg_id;
    std::string name;
    std::int64_t change_ml = 0;           ///< positive if beer goes back
    std::optional<std::int64_t> left_ml;  ///< afterwards
    bool marked_empty = false;            ///< afterwards; a correction never reopens a keg
};

struct Effect {
    SettledPour pour;  ///< before the correction
    ChargeValues after;
    std::int64_t price_cents_per_liter = 0;
    bool changed = false;  ///< false if the pour has these values already; nothing is written then
    std::vector<BalanceEffect> balances;
    std::vector<KegEffect> kegs;
    /// What the section `correct` once refunded for this pour. `balances` allows for it.
    std::int64_t earlier_refund_cents = 0;
    bool in_z_report = false;  ///< a stored Z report keeps the former totals
    std::string token;         ///< safe in a URL
};

// The session must be writable. Both functions throw as find_pour and Store::require, and:
//   usage    no_reason, bad_correction, unknown_guest, ambiguous_guest, unknown_keg
//   refused  hold, missing_grants, stale_preview, period_closed, guest_erased, too_many_corrections
//   data     pour_gone, pour_changed (somebody edited the bar's row), out_of_range, bad_rules
// Nothing has changed then.

/// Does the whole work and rolls it back. It may run inside a transaction.
[[nodiscard]] Effect preview_correction(const Store& store, const CorrectionRequest& request);

/// Commits, unless the caller has a transaction open. A void or an amendment marks the pour's flags
/// as seen.
Effect apply_correction(const Store& store, const CorrectionRequest& request);

}  // namespace tapline::pours
