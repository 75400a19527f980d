#include "central/ingest/settle/core/prior_booking.hpp"

#include <algorithm>

namespace tapline::settle {

namespace {

/// Staff type the amount that the tap showed, and the backend charges the price that it told the
/// tap. Either may differ from the list price by rounding, or by a change after the authorisation.
bool tap_confirms_amount(const CleanPour& pour, const PriorBooking& booking) {
    const std::int64_t price = booking.price_cents_per_liter;
    const bool at_authorised_price = !booking.by_hand && tap_amount_fits(pour, price) &&
                                     booking.amount_cents == amount_cents(pour.volume_ml, price);
    return tap_knew_price(pour) &&
           (booking.amount_cents == pour.price_cents || at_authorised_price);
}

Flags booking_differences(
    const CleanPour& pour, const PriorBooking& booking, const std::optional<Charge>& expected
) {
    if (!expected) {
        return tap_knew_price(pour) && !tap_confirms_amount(pour, booking) ? flag_price_differs : 0;
    }
    Flags flags = 0;
    if (booking.amount_cents == expected->amount_cents) {
        flags |= expected->flags & flag_price_differs;
    } else if (!tap_confirms_amount(pour, booking)) {
        flags |= flag_price_differs;
    }
    if (booking.guest_id != expected->guest_id || booking.keg_id != expected->keg_id) {
        flags |= flag_booking_differs;
    }
    return flags;
}

}  // namespace

Charge receipt_of_booking(
    const CleanPour& pour, const PriorBooking& booking, const std::optional<Charge>& expected
) {
    Charge receipt;
    receipt.guest_id = booking.guest_id;
    receipt.card_uid = pour.card_uid;
    receipt.keg_id = booking.keg_id;
    receipt.volume_ml = booking.volume_ml;
    receipt.amount_cents = booking.amount_cents;
    // The price of a booking by hand only follows from its amount, and would hide a typing error.
    receipt.price_cents_per_liter =
        booking.by_hand && expected
            ? expected->price_cents_per_liter
            : std::clamp<std::int64_t>(booking.price_cents_per_liter, 0, max_amount_cents);
    receipt.visit_id = expected ? expected->visit_id : std::nullopt;
    receipt.basis = Basis::booking;
    receipt.flags = booking.by_hand ? flag_booked_by_staff : flag_booked_by_backend;
    receipt.flags |= pour.legacy_status ? flag_legacy : 0;
    // No history reaches back before the opening, and it makes no difference who gets 0 ml.
    if (!booking.before_opening && booking.volume_ml > 0) {
        receipt.flags |= booking_differences(pour, booking, expected);
        receipt.flags |= booking.during_hold ? flag_booked_during_hold : 0;
    }
    return receipt;
}

PourTime time_of_booked_pour(PourTime time, const PriorBooking& booking) {
    if (!time.assignment_us()) {
        time.quality = TimeQuality::bounded;
        time.poured_us = std::clamp(
            booking.authorised_us,
            time.earliest_us.value_or(INT64_MIN),
            std::max(time.earliest_us.value_or(INT64_MIN), time.latest_us.value_or(INT64_MAX))
        );
        time.corrected_us = time.poured_us;
    }
    return time;
}

}  // namespace tapline::settle
