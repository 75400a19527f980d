#include "central/ingest/settle/booking/bookings.hpp"

#include <algorithm>

#include "central/db/pg/array.hpp"
#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/booking/charge.hpp"
#include "common/error.hpp"
#include "common/system/clock.hpp"

namespace tapline::settle {

namespace {

/// A booking that can't be claimed could pay for a second pour, so both sections are needed.
bool can_claim_bookings(const bar::Rules& rules) {
    return !rules.bookings.empty() && !rules.claim_booking.empty();
}

[[noreturn]] void throw_booking_not_updated() {
    throw Error(
        ErrorKind::data,
        "booking_not_updated",
        "the row that staff booked by hand for this pour could not be updated",
        "look at the triggers, rules and policies of the table pours, then retry the pour"
    );
}

}  // namespace

std::vector<Booking> read_bookings(
    pg::Session& session, const bar::Rules& rules, const OpenPours& open
) {
    std::vector<Booking> bookings;
    pg::ArrayBuilder pour_ids;
    for (const OpenPour& pour : open.all()) {
        if (pour.by_hand && can_claim_bookings(rules)) {
            pour_ids.text(pour.pour_id);
        } else if (pour.by_hand) {
            Booking& booking = bookings.emplace_back();
            booking.pour_id = pour.pour_id;
            booking.visit_id = pour.visit_id;
            booking.short_id = pour.short_id;
        }
    }
    if (pour_ids.empty()) {
        return bookings;
    }
    for (const auto row : bar::ask(session, rules.bookings, 9, pour_ids)) {
        Booking& booking = bookings.emplace_back();
        std::string_view card_uid;
        std::optional<std::int64_t> authorised_us;
        pg::decode_into(
            row,
            booking.pour_id,
            booking.visit_id,
            card_uid,
            booking.tap_id,
            booking.short_id,
            booking.volume_ml.emplace(),
            authorised_us,
            booking.booked_us,
            booking.claimed
        );
        booking.card = normalised_card(card_uid);
        booking.authorised_us = authorised_us.value_or(0);
    }
    return bookings;
}

void claim_bookings(
    pg::Session& session,
    const bar::Rules& rules,
    const std::vector<SettleRow>& rows,
    const std::vector<Facts>& facts
) {
    pg::ArrayBuilder pour_ids, ids, cards;
    std::int64_t claims = 0;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (rows[i].outcome.claims_booking) {
            const auto& pour = rows[i].pour->value();
            pour_ids.text(rows[i].outcome.pour_id);
            ids.text(pour.client_tx_id);
            cards.text(facts[i].card_uid.value_or(pour.card_uid));
            ++claims;
        }
    }
    if (claims > 0 && can_claim_bookings(rules) &&
        session.exec(rules.claim_booking, pour_ids, ids, cards).affected() != claims) {
        throw_booking_not_updated();
    }
}

void correct_booking(
    pg::Session& session, const bar::Rules& rules, const std::string& pour_id, const Charge& charge
) {
    if (rules.correct_booking.empty()) {
        throw Error(
            ErrorKind::refused,
            "missing_grants",
            "the section `correct booking` of the settling rules is off for this role or schema",
            "as the database's owner, repeat `tapline-central grants` for this role; or accept "
            "the booked volume with `quarantine resolve --volume ML`"
        );
    }
    if (std::ranges::contains(rules.denied_operator_sections, "tell amendment")) {
        throw Error(
            ErrorKind::refused,
            "missing_grants",
            "this role may not tell the till of a corrected booking",
            "connect as the database's owner, or repeat `tapline-central grants --page-role`"
        );
    }
    tell_amendment(session, rules, pour_id, -1);
    const std::string amount = money_text(charge.amount_cents);
    const std::string price = price_per_ml_text(charge.price_cents_per_liter);
    const pg::Result booked = bar::ask(
        session,
        rules.correct_booking,
        pg::column_count<Sale>,
        pour_id,
        charge.guest_id,
        charge.keg_id,
        charge.volume_ml,
        amount,
        price
    );
    if (booked.rows() != 1) {
        throw_booking_not_updated();
    }
    tell_amendment(session, rules, pour_id, 1);
    const auto refund = pg::decode<Sale>(booked[0]);
    const std::chrono::microseconds now = system_clock().now_utc().time_since_epoch();
    draw_kegs(session, rules, {{refund.keg_id, Draw{-refund.volume_ml, now.count()}}});
    charge_guests(session, rules, {{refund.guest_id, -refund.amount_cents}});
}

}  // namespace tapline::settle
