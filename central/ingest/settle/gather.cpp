#include "central/ingest/settle/gather.hpp"

#include <memory>

#include "central/ingest/settle/assign_rows.hpp"
#include "central/ingest/settle/booking/booked_pours.hpp"
#include "central/ingest/settle/core/closed_period.hpp"
#include "central/ingest/settle/decide.hpp"
#include "central/ingest/settle/interrupted.hpp"
#include "central/ingest/settle/recovery/twins.hpp"
#include "central/ingest/settle/tap_owner.hpp"

namespace tapline::settle {

namespace {

/// The caller's reason to wait, and missing history, take precedence over a doubt.
void add_obstacles(
    pg::Session& session,
    const std::vector<SettleRow>& rows,
    FoundFacts& found,
    const DecideOptions& options,
    const RetentionLimits& limits
) {
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const SettleRow& row = rows[i];
        if (row.found.is_known || found.facts[i].existing || !row.pour->has_value()) {
            continue;
        }
        if (auto obstacle =
                row.hold_back ? row.hold_back : check_retention(session, limits, row, options)) {
            found.facts[i].obstacle = std::move(obstacle);
        }
    }
}

Facts read_facts_at(
    pg::Session& session, const SettleRow& row, std::int64_t time_us, const DecideOptions& options
) {
    const PourTime time{time_us, time_us, TimeQuality::corrected, time_us};
    std::vector<SettleRow> rows{row};
    rows[0].time = &time;
    FoundFacts found = find_facts(session, rows);
    assign_rows(session, rows, found, options);
    return std::move(found.facts[0]);
}

/// Reads the booking that has paid for a row, or may have. An ordinary row costs no statement.
void read_booking_details(
    pg::Session& session,
    const Gathered& gathered,
    std::size_t index,
    SettleRow& row,
    const DecideOptions& options
) {
    const Facts& facts = gathered.found.facts[index];
    Background& found = row.found;
    const auto& booking = gathered.review.rows[index].match.booking;
    found.has_arrived = row.is_interrupted() && !facts.existing &&
                        has_arrived_in_quarantine(session, row.pour->value());
    if (booking && !found.prior_booking && !options.separate_from_booking) {
        const auto stored =
            read_prior_bookings(session, *gathered.found.rules, {{booking->pour_id, &row}});
        found.hand_booking = stored.empty() ? std::nullopt : std::optional(stored.begin()->second);
        found.booking_may_be_for_other =
            row.is_interrupted() &&
            may_be_booked_for_other(session, row, booking->booked_us, options.operator_decided);
    }
    const bool is_doubtful = facts.obstacle || facts.basis == Basis::guessed ||
                             (options.operator_decided && !row.best_time().assignment_us());
    if (is_doubtful && (found.prior_booking || booking)) {
        const std::int64_t authorised_us =
            found.prior_booking ? found.prior_booking->authorised_us : booking->authorised_us;
        found.facts_of_booking =
            std::make_shared<Facts>(read_facts_at(session, row, authorised_us, options));
    }
}

/// Notes the pending rows of the row's visit and tap whose price must not be charged.
void read_void_prices(
    pg::Session& session, SettleRow& row, const Facts& facts, const OpenPours& open
) {
    if (!facts.keg || row.given.price_cents_per_liter) {
        return;
    }
    for (const OpenPour& pending : open.all()) {
        if (pending.tap_id == row.pour->value().tap_id && pending.visit_id == facts.visit_id &&
            pending.price_cents_per_liter > 0 &&
            has_void_price(session, pending, facts.keg->price_cents_per_liter)) {
            row.found.void_prices.push_back(pending.pour_id);
        }
    }
}

}  // namespace

Gathered gather_facts(
    pg::Session& session,
    std::vector<SettleRow>& rows,
    const DecideOptions& options,
    const bar::Chosen* chosen,
    RowHooks* hooks
) {
    // These three only queue their statements, which then travel with that of the facts.
    const ForeignTaps foreign_taps(session, rows);
    const TwinSearch twins(session, rows, options);
    const bool has_flows = chosen == nullptr || !chosen->rules->reported_flow.empty();
    const pg::Pending earlier_decisions =
        has_flows && !options.is_remainder ? queue_earlier_decisions(session, rows) : pg::Pending();
    FoundFacts found = find_facts(session, rows, chosen);
    auto& [rules, facts] = found;
    foreign_taps.mark(facts);
    twins.add_to(rows, facts);
    add_earlier_decisions(session, earlier_decisions, rows, facts, options);
    for (std::size_t i = 0; i < rows.size(); ++i) {
        rows[i].found.is_known = recognise_pour(rows[i], facts[i]).has_value();
    }
    read_origins(session, rows, facts);
    find_prior_bookings(session, *rules, rows, facts, options);
    const RetentionLimits limits = assign_rows(session, rows, found, options);
    add_obstacles(session, rows, found, options, limits);
    if (hooks != nullptr) {
        hooks->before_locks(session, rows, found, options);
    }
    const pg::Pending open = queue_open_pours(session, *rules, rows, facts);
    VisitReview review = review_visits(session, found, rows, open, options);
    Gathered gathered{std::move(found), std::move(review)};
    for (std::size_t i = 0; i < rows.size(); ++i) {
        if (!rows[i].found.is_known && rows[i].pour->has_value()) {
            read_booking_details(session, gathered, i, rows[i], options);
            read_void_prices(session, rows[i], gathered.found.facts[i], gathered.review.open);
        }
    }
    return gathered;
}

}  // namespace tapline::settle
