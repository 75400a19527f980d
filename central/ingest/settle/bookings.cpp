#include "central/ingest/settle/bookings.hpp"

#include "central/db/pg/array.hpp"
#include "central/ingest/settle/charge.hpp"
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
        bookings.push_back({
            .pour_id = std::string(row.text(0)),
            .visit_id = std::string(row.text(1)),
            .card = normalised_card(row.text(2)),
            .tap_id = row.integer(3),
            .short_id = std::string(row.text(4)),
            .volume_ml = row.integer(5),
            .authorised_us = row.optional_integer(6).value_or(0),
            .booked_us = row.integer(7),
            .claimed = row.boolean(8),
        });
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
        if (rows[i].claims_booking) {
            const auto& pour = std::get<CleanPour>(*rows[i].pour);
            pour_ids.text(rows[i].pour_id);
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
    const std::string amount = money_text(charge.amount_cents);
    const std::string price = price_per_ml_text(charge.price_cents_per_liter);
    const pg::Result booked = bar::ask(
        session,
        rules.correct_booking,
        4,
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
    const auto row = booked[0];
    const std::chrono::microseconds now = system_clock().now_utc().time_since_epoch();
    draw_kegs(session, rules, {{std::string(row.text(1)), Draw{-row.integer(2), now.count()}}});
    charge_guests(session, rules, {{std::string(row.text(0)), -row.integer(3)}});
}

}  // namespace tapline::settle
