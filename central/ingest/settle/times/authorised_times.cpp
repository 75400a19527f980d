#include "central/ingest/settle/times/authorised_times.hpp"

#include <algorithm>
#include <set>

#include "central/ingest/settle/booking/authorisations.hpp"
#include "central/ingest/settle/booking/bookings.hpp"
#include "central/ingest/settle/core/clock_offset.hpp"

namespace tapline::settle {

namespace {

/// A force-unlock erases the time of the last authorisation.
bool may_have_served(const Authorisation& open, const PourScope& pour) {
    const std::int64_t until_us = open.locked_us ? *open.locked_us + clocks_differ_us : INT64_MAX;
    return open.tap_id == pour.tap_id && pour.interval.overlaps({open.first_us, until_us}) &&
           open.first_us <= pour.latest_pending_us && open.card == normalised_card(pour.card_uid);
}

}  // namespace

AuthorisedTimes::AuthorisedTimes(
    pg::Session& session, const bar::Rules& rules, const std::vector<PourScope>& pours
)
    : pours_(pours) {
    std::set<std::int64_t> tap_ids;
    for (const PourScope& pour : pours) {
        tap_ids.insert(pour.tap_id);
    }
    authorisations_ = read_authorisations(session, rules, tap_ids);
    pg::ArrayBuilder visits;
    for (const Authorisation& open : authorisations_) {
        visits.text(open.visit_id);
    }
    if (!visits.empty()) {
        open_ = read_open_pours(session, rules, visits);
        bookings_ = read_bookings(session, rules, open_);
    }
}

std::optional<AuthorisedTime> AuthorisedTimes::of(const PourScope& pour) const {
    const Interval& bounds = pour.interval;
    const auto fits = [&pour](const Authorisation& open) { return may_have_served(open, pour); };
    if (std::ranges::count_if(authorisations_, fits) != 1) {
        return std::nullopt;
    }
    const Authorisation& open = *std::ranges::find_if(authorisations_, fits);
    // Without the pending row, the lock says nothing about earlier authorisations.
    const auto pending = std::ranges::find_if(open_.all(), [&open](const OpenPour& row) {
        return !row.by_hand && row.visit_id == open.visit_id && row.tap_id == open.tap_id;
    });
    // A booking by hand has used up another authorisation, which may have been this pour's.
    const bool was_booked = std::ranges::any_of(bookings_, [&](const Booking& booking) {
        return booking.tap_id == open.tap_id && booking.card == open.card &&
               booking.overlaps(bounds.from_us, bounds.until_us);
    });
    if (pending == open_.all().end() || was_booked) {
        return std::nullopt;
    }
    const bool is_single = open.locked_us && *open.locked_us - open.first_us <= clock_margin_us;
    const auto is_served = [&open](const PourScope& other) { return may_have_served(open, other); };
    if (is_single && std::ranges::count_if(pours_, is_served) > 1) {
        return std::nullopt;
    }
    const std::int64_t from_us = std::max(open.first_us, bounds.from_us);
    return AuthorisedTime{
        open.visit_id,
        {from_us, std::clamp(open.locked_us.value_or(INT64_MAX), from_us, bounds.until_us)},
        is_single ? std::optional(pending->price_cents_per_liter) : std::nullopt};
}

}  // namespace tapline::settle
