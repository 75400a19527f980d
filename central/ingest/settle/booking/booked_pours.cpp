#include "central/ingest/settle/booking/booked_pours.hpp"

#include <tuple>
#include <utility>

#include "central/db/pg/array.hpp"
#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/core/clock_offset.hpp"
#include "central/ingest/settle/core/closed_period.hpp"

namespace tapline::settle {

namespace {

// $1 pour_id, $2 when it was booked -> those without a receipt: key, whether a hold was open then,
// and whether the opening balances were taken later
constexpr pg::Statement find_booking_circumstances{"settle_booking_circumstances", R"sql(
SELECT i.pour_id,
    EXISTS (SELECT FROM tapline.hold h WHERE i.at BETWEEN h.opened_at AND coalesce(least(h.closed_at, h.ends_at), 'infinity')),
    (i.at < (SELECT max(l.finished_at) FROM tapline.revision_log l
        WHERE l.lineage = 'tapline' AND l.revision_id = 't0003_balances' AND l.action = 'upgrade' AND l.outcome = 'done')) IS TRUE
FROM unnest(coalesce($1, ARRAY[(NULL::tapline.receipt).pour_id]), $2::timestamptz[]) AS i(pour_id, at)
WHERE NOT EXISTS (SELECT FROM tapline.receipt r WHERE r.pour_id = i.pour_id OFFSET 0)
)sql"};

constexpr int booked_pours_columns = 10;

std::map<std::string, PriorBooking> read_booked_rows(
    pg::Session& session, const bar::Rules& rules, const std::vector<BookedRow>& rows
) {
    const std::string pour_ids = pg::array_literal(rows, &BookedRow::pour_id);
    std::map<std::string, PriorBooking> bookings;
    for (const auto row : bar::ask(session, rules.booked_pours, booked_pours_columns, pour_ids)) {
        PriorBooking booking;
        pg::decode_into(
            row,
            booking.pour_id,
            booking.guest_id,
            booking.keg_id,
            booking.volume_ml,
            booking.amount_cents,
            booking.price_cents_per_liter,
            booking.by_hand,
            booking.refused,
            booking.authorised_us,
            booking.booked_us
        );
        if (!booking.guest_id.empty() && !booking.keg_id.empty()) {
            bookings.emplace(booking.pour_id, booking);
        }
    }
    return bookings;
}

/// Relies on the rows of each journal being in their order.
void limit_pending_times(std::vector<SettleRow>& rows) {
    using CardAtTap = std::tuple<std::string_view, std::string_view, std::int64_t>;
    std::map<CardAtTap, std::int64_t> used_us;
    for (std::size_t i = rows.size(); i-- > 0;) {
        SettleRow& row = rows[i];
        const auto* pour = row.clean_pour();
        if (pour == nullptr) {
            continue;
        }
        const CardAtTap key{*row.journal_id, pour->card_uid, pour->tap_id};
        if (row.found.prior_booking || row.found.reopened_us) {
            used_us[key] = row.found.prior_booking ? row.found.prior_booking->authorised_us
                                                   : *row.found.reopened_us;
        }
        if (const auto used = used_us.find(key); used != used_us.end()) {
            row.found.latest_pending_us = used->second + clock_margin_us;
        }
    }
}

bool is_same_pour(const SettleRow& row, const ExistingPour& existing) {
    const auto* pour = row.clean_pour();
    return pour != nullptr && std::holds_alternative<Duplicate>(compare_existing(*pour, existing));
}

}  // namespace

std::map<std::string, PriorBooking> read_prior_bookings(
    pg::Session& session, const bar::Rules& rules, const std::vector<BookedRow>& rows
) {
    if (rows.empty() || rules.booked_pours.empty()) {
        return {};
    }
    auto stored = read_booked_rows(session, rules, rows);
    const RetentionLimits limits = read_retention_limits(session);
    pg::ArrayBuilder pour_ids, times;
    for (const auto& [pour_id, row] : rows) {
        const auto booking = stored.find(pour_id);
        const std::string& card_uid = row->pour->value().card_uid;
        if (booking != stored.end() &&
            !is_closed_or_erased(session, limits, card_uid, booking->second.booked_us)) {
            pour_ids.text(pour_id);
            times.timestamp_us(booking->second.booked_us);
        }
    }
    std::map<std::string, PriorBooking> bookings;
    for (const auto row : session.exec(find_booking_circumstances, pour_ids, times)) {
        PriorBooking booking = stored.at(std::string(row.text(0)));
        booking.during_hold = row.boolean(1);
        booking.before_opening = row.boolean(2);
        bookings.emplace(booking.pour_id, booking);
    }
    return bookings;
}

void find_prior_bookings(
    pg::Session& session,
    const bar::Rules& rules,
    std::vector<SettleRow>& rows,
    std::vector<Facts>& facts,
    const DecideOptions& options
) {
    std::vector<BookedRow> known;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const auto& existing = facts[i].existing;
        if (existing && !rows[i].found.is_known && !facts[i].foreign_tap &&
            is_same_pour(rows[i], *existing)) {
            known.push_back({existing->pour_id, &rows[i]});
        }
    }
    auto bookings = read_prior_bookings(session, rules, known);
    pg::ArrayBuilder refused;
    for (const auto& [pour_id, candidate] : known) {
        const auto i = static_cast<std::size_t>(candidate - rows.data());
        // If an id stands twice among the rows, the second one stays a duplicate.
        auto booking = bookings.extract(pour_id);
        if (booking && !booking.mapped().refused) {
            rows[i].found.prior_booking = std::move(booking.mapped());
        } else if (booking && !rules.reopen_refused.empty()) {
            facts[i].existing.reset();
            // An old unpaid pour waits for an operator, and keeps its row meanwhile.
            const auto& legacy_status = rows[i].pour->value().legacy_status;
            const bool is_new = legacy_status.value_or("new") == "new" && !rows[i].hold_back;
            if (is_new || options.operator_decided) {
                refused.text(booking.key());
                rows[i].found.reopened_us = booking.mapped().authorised_us;
            }
        }
    }
    if (!refused.empty()) {
        session.exec(rules.reopen_refused, refused);
    }
    if (!known.empty()) {
        limit_pending_times(rows);
    }
}

}  // namespace tapline::settle
