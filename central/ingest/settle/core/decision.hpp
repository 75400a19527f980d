// The facts of a pour, the decisions that can follow from them, and the arithmetic of amounts.
// Pure. Money is integer cents, volume integer millilitres.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "central/ingest/settle/core/assignment.hpp"
#include "central/ingest/settle/core/flags.hpp"
#include "central/ingest/settle/core/pour_time.hpp"
#include "common/card_uid.hpp"
#include "common/pour.hpp"

namespace tapline::settle {

inline constexpr std::int64_t max_amount_cents = 9'999'999'999;  // numeric(10,2)

/// A row of `pours` with the same client_tx_id.
struct ExistingPour {
    std::string pour_id;
    std::string card_uid;
    std::int64_t tap_id = 0;
    std::int64_t volume_ml = 0;
};

struct Holder {
    std::string guest_id;
    bool active = false;
    std::int64_t balance_cents = 0;
};

struct Keg {
    std::string keg_id;
    std::string status;
    std::int64_t volume_ml = 0;
    std::int64_t price_cents_per_liter = 0;
};

/// As of the pour's time where that is known (migrations/postgres/rules, facts).
struct Facts {
    std::optional<ExistingPour> existing;
    std::optional<std::string> card_uid;  ///< as `cards` spells it
    std::string card_status;
    bool card_respelled = false;
    std::optional<Holder> holder;
    std::optional<std::string> tap_status;
    std::optional<Keg> keg;
    bool keg_has_no_price = false;        ///< there is one, and it can't be charged
    std::optional<std::string> visit_id;  ///< where the bar has visits
    bool foreign_tap = false;  ///< the controller has a list of taps, and this one isn't on it
    std::optional<Keg> unpriced_keg;  ///< the keg without a price, in case somebody names a price
    std::optional<std::int64_t> unrounded_price;  ///< cents per litre, if the keg's was rounded
    bool is_free = false;                         ///< the rules only record pours

    // Set by assign_rows.
    Basis basis = Basis::unchanged;
    std::optional<std::int64_t> given_amount_cents;
    std::optional<Rejection> obstacle;  ///< why the pour has to wait
};

struct Charge {
    std::string guest_id;
    std::string card_uid;
    std::string keg_id;
    std::int64_t volume_ml = 0;
    std::int64_t amount_cents = 0;
    std::int64_t price_cents_per_liter = 0;
    std::optional<std::string> visit_id;
    Flags flags = 0;
    Basis basis = Basis::unchanged;
    std::int64_t balance_cents = 0;  ///< the guest's, afterwards
};

/// In `pours` already, with the same content: acked, charged to nobody.
struct Duplicate {
    std::string pour_id;
};

/// The row only ends an authorisation: it is acked, and nothing is stored for it.
struct NoSale {};

using Decision = std::variant<Charge, Duplicate, Rejection, NoSale>;

inline constexpr std::string_view booking_ambiguous_code = "booking_ambiguous";
inline constexpr std::string_view booking_volume_differs_code = "booking_volume_differs";
inline constexpr std::string_view interrupted_code = "interrupted";
inline constexpr std::string_view interrupted_volume_differs_code = "interrupted_volume_differs";
inline constexpr std::string_view no_pending_row_code = "no_pending_row";

struct DecideOptions {
    bool price_from_journal = false;
    bool operator_decided = false;       ///< legacy rows may be charged, flag_resolved is set
    bool separate_from_booking = false;  ///< the operator says that no booking by hand paid for it
    bool was_ambiguous = false;  ///< a retry sees one pour alone, which must not settle the doubt
    bool has_given_volume = false;  ///< the operator has named the volume
    bool is_from_quarantine = false;
    bool is_remainder = false;  ///< it has only the volume that an earlier decision left open
    bool ends_interruption =
        false;  ///< an interrupted pour frees its guest although it isn't charged
    bool guess_uncertain = false;  ///< settle.uncertain_pours = "guess"
};

/// Duplicate or conflict, for an id that `pours` has. Cards are compared by normalised spelling.
[[nodiscard]] Decision compare_existing(const CleanPour& pour, const ExistingPour& existing);

/// Round half up(volume_ml * price per litre / 1000).
[[nodiscard]] std::int64_t amount_cents(std::int64_t volume_ml, std::int64_t price_cents_per_liter);

/// Whether a tap that was told this price could have recorded the pour's price_cents. The bar's
/// backend tells taps whole cents per ml, rounded up; other taps round only the amount.
[[nodiscard]] bool tap_amount_fits(const CleanPour& pour, std::int64_t price_cents_per_liter);

/// Whether price_cents is what a tap records if nobody tells it a price.
[[nodiscard]] bool has_default_price(const CleanPour& pour);

/// Whether price_cents follows from a price that the bar told the tap, not from a fixed setting.
[[nodiscard]] bool tap_knew_price(const CleanPour& pour);

/// Rounds to four decimals per ml, half to even, as the bar's backend does when it authorises.
[[nodiscard]] std::int64_t rounded_price(std::int64_t price_cents_per_liter);

/// "-12.34", as numeric reads it.
[[nodiscard]] std::string money_text(std::int64_t cents);
/// Price per millilitre as numeric(10,4), rounded half up: 45000 cents per litre -> "0.4500".
[[nodiscard]] std::string price_per_ml_text(std::int64_t price_cents_per_liter);

}  // namespace tapline::settle
