// Finds pours that weren't charged at the price in effect when they were poured, and books the
// difference once: in `transactions` for the guest, and in `audit_logs` with the reason for the
// owner.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/reconcile/books.hpp"

namespace tapline::reconcile {

/// What nobody wrote down: prices are kept since t0008 only.
struct KnownPrice {
    std::string beverage;   ///< name or key
    std::string per_liter;  ///< "450.00"
    std::string from;       ///< empty: ever since
    std::string until;
};

struct WrongPour {
    std::string pour_id;
    std::string guest_id;
    std::string guest;
    std::string beverage;
    std::string poured_at;
    std::int64_t volume_ml = 0;
    std::int64_t charged_cents = 0;
    std::int64_t right_cents = 0;

    /// What the guest gets back; negative: what he owes.
    [[nodiscard]] std::int64_t difference() const noexcept { return charged_cents - right_cents; }
};

/// Those that haven't been corrected yet, by guest and time. Without `price` only pours since t0008
/// are judged, with it only those that it speaks of. A price that was authorised is right whatever
/// the beverage cost, and a pour of uncertain time isn't judged. Throws Error{refused,
/// "behind_head"} before t0008; Error{usage, "no_beverage"}.
[[nodiscard]] std::vector<WrongPour> find_wrong(
    const Books& books,
    const std::optional<std::string>& guest_id,
    const std::optional<KnownPrice>& price
);

/// Of one guest, in a transaction that the caller holds: settling waits for his row meanwhile. A
/// pour that somebody else corrects at the same moment fails all of it. who, reason: for the owner.
void book_differences(
    const Books& books,
    const std::vector<WrongPour>& pours,
    const std::string& who,
    const std::string& reason
);

}  // namespace tapline::reconcile
