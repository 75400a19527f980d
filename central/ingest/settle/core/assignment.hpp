// The payer, keg and price of a pour, and the reason why they were taken.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace tapline::settle {

/// Stored by name in tapline.receipt.basis.
enum class Basis {
    unchanged,       ///< payer, keg and price were the same throughout the pour's interval
    only_candidate,  ///< for the rest of the interval the card had no holder or the tap no keg
    tap_price,       ///< the amount that the tap recorded fits only this candidate
    authorisation,   ///< only in receipts of 0.5.0 and earlier
    guessed,         ///< there were several candidates, and the settings ask for a guess
    by_operator,
    first_charge,  ///< the pour was resent with evidence of its first charge
    booking,       ///< somebody else had booked the pour
};

[[nodiscard]] std::string_view to_string(Basis basis) noexcept;
[[nodiscard]] std::optional<Basis> parse_basis(std::string_view name) noexcept;

/// What the caller of settle_rows prescribes. Empty members are looked up as usual, and the pour
/// still waits if one of those is in doubt.
struct Assignment {
    std::string guest_id{};
    std::optional<std::string> visit_id{};  ///< preferred among that guest's visits, if it exists
    std::string keg_id{};
    std::optional<std::int64_t> price_cents_per_liter{};
    std::optional<std::int64_t> amount_cents{};
    Basis basis = Basis::by_operator;

    [[nodiscard]] bool empty() const noexcept {
        return guest_id.empty() && keg_id.empty() && !price_cents_per_liter && !amount_cents;
    }
};

/// One way in which a pour could be charged.
struct Candidate {
    std::string guest_id;
    std::optional<std::string> visit_id;
    std::string keg_id;
    std::int64_t price_cents_per_liter = 0;
    std::int64_t amount_cents = 0;
    /// The part of the pour's interval in which it may apply; nullopt if there is no lower bound.
    std::optional<std::int64_t> from_us;
    std::int64_t until_us = 0;
    bool has_fixed_amount = false;  ///< the amount doesn't follow from volume and price

    [[nodiscard]] Assignment assignment() const {
        return {
            guest_id,
            visit_id,
            keg_id,
            price_cents_per_liter,
            has_fixed_amount ? std::optional(amount_cents) : std::nullopt};
    }
};

/// The pour has several candidates.
inline constexpr std::string_view assignment_uncertain_code = "assignment_uncertain";
/// A part of an Assignment wasn't found. An operator's unknown keg is `tap_without_keg`.
inline constexpr std::string_view unknown_guest_code = "unknown_guest";
inline constexpr std::string_view unknown_keg_code = "unknown_keg";
inline constexpr std::string_view unknown_visit_code = "unknown_visit";

}  // namespace tapline::settle
