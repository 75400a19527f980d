// Finds pours that weren't charged at the price in effect when they were poured, and books the
// difference once.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/pours/settled_pour.hpp"
#include "central/ingest/reconcile/books.hpp"

namespace tapline::reconcile {

/// What nobody wrote down: prices are kept since t0008 only.
struct KnownPrice {
    std::string beverage;   ///< name or key
    std::string per_liter;  ///< "450.00"
    std::string from;       ///< empty: ever since
    std::string until;
};

struct MispricedPour {
    std::string pour_id;
    std::string guest_id;
    std::string guest;
    std::string beverage;
    std::string poured_at;
    std::int64_t volume_ml = 0;
    std::int64_t charged_cents = 0;
    std::int64_t right_cents = 0;
    std::int64_t right_price_cents_per_liter = 0;
    pours::ReceiptId receipt;
    std::int64_t corrections = 0;  ///< so far

    /// What the guest gets back; negative: what he owes.
    [[nodiscard]] std::int64_t difference() const noexcept { return charged_cents - right_cents; }
};

/// Returns those that haven't been corrected yet, by guest and time. It checks the pours that
/// `price` covers, or else all since t0008, and skips those with an authorised price or an
/// uncertain time, and those of closed periods. Throws Error{refused, "own_tables"}
/// and Error{usage, "no_beverage"}.
[[nodiscard]] std::vector<MispricedPour> find_mispriced(
    const Books& books,
    const std::optional<std::string>& guest_id,
    const std::optional<KnownPrice>& price
);

/// False with rules that have no section `amend`. The section `correct` then books a row
/// in the bar's `transactions` instead.
[[nodiscard]] bool appends_corrections(const Books& books) noexcept;

/// Commits in small steps, because settling waits for the guest's row; a repeated run books the
/// rest. It fails if somebody else corrects one of the pours at the same moment.
void book_differences(
    const Books& books,
    const std::vector<MispricedPour>& mispriced,
    const std::string& who,
    const std::string& reason
);

}  // namespace tapline::reconcile
