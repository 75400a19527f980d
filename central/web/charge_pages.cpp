#include "central/web/charge_pages.hpp"

#include <algorithm>

#include "central/ingest/fleet/devices/bars.hpp"
#include "central/ingest/pours/input.hpp"
#include "central/web/data/read.hpp"
#include "central/web/forms/auth_middleware.hpp"
#include "central/web/forms/read_labels.hpp"
#include "central/web/text/search_input.hpp"
#include "central/web/views/charge_views.hpp"
#include "central/web/views/view_audit.hpp"
#include "common/quantity.hpp"
#include "common/strings.hpp"

namespace tapline::page {

namespace {

void set_bar_and_time(pg::Session& session, const Fields& query, pours::Filter& filter) {
    const std::string day = query.trimmed("day");
    const std::string from = query.trimmed("start");
    const std::string until = query.trimmed("end");
    const std::string name = query.trimmed("bar");
    const std::string first_day = day_in_english(query.trimmed("from"));
    const std::string last_day = day_in_english(query.trimmed("until"));
    const bool has_time = !day.empty() || !from.empty() || !until.empty();
    const auto bar = name.empty() ? std::nullopt : std::optional(name);
    if (!first_day.empty() || !last_day.empty()) {
        if (has_time) {
            throw Error(ErrorKind::usage, "day_and_period", "both a day and a period are given");
        }
        pours::set_days(
            filter, pours::searched_days(session, {.from = first_day, .through = last_day}), bar
        );
        return;
    }
    if (!has_time && name.empty()) {
        return;
    }
    auto days = pours::BarDays(session).find(
        day.empty() ? "today" : day_in_english(day), minutes_of_day(from, until)
    );
    pours::set_days(filter, std::move(days), bar);
    if (has_time) {
        // The page shows these two.
        const pours::TimeRange span = pours::span_of(filter.days);
        filter.from_us = span.from_us;
        filter.until_us = span.until_us;
    } else {
        filter.days.front().time = {pours::min_time_us, pours::max_time_us};
    }
}

pours::Filter search_filter(const View& view, const pours::Store& store) {
    pg::Session& session = store.session();
    const Fields& query = view.query;
    pours::Filter filter;
    filter.id = query.trimmed("id");
    filter.card = query.trimmed("card");
    filter.guest = query.trimmed("guest");
    // Trying numbers would reveal the hidden part of a card.
    if (view.hides_cards() && ((!filter.card.empty() && !pours::is_card_ending(filter.card)) ||
                               view.card(filter.guest) != filter.guest)) {
        throw Error(ErrorKind::usage, "cards_hidden", "this role can't search by card");
    }
    if (filter.guest.empty() && !filter.card.empty() && pours::is_storable(filter.card) &&
        filter.card.find_first_of("0123456789") == std::string::npos &&
        !pours::find_guests(session, store.rules(), filter.card).empty()) {
        std::swap(filter.card, filter.guest);
    }
    filter.tap_id = query.number("tap", INT32_MAX);
    set_bar_and_time(session, query, filter);
    if (const std::string amount = query.trimmed("amount"); !amount.empty()) {
        const std::size_t dash = amount.find('-');
        filter.min_cents = parse_cents(amount.substr(0, dash), view.currency);
        filter.max_cents = dash == std::string::npos
                               ? *filter.min_cents
                               : parse_cents(amount.substr(dash + 1), view.currency);
    }
    if (const std::string flag = query.text("flag"); !flag.empty()) {
        filter.flags = pours::parse_flag(flag);
    }
    filter.unseen = query.text("show") == "unseen";
    filter.corrected = query.text("show") == "corrected";
    filter.after = query.text("after");
    filter.limit = rows_per_page;
    return filter;
}

bool selects_all_unseen(const pours::Filter& filter) {
    return filter.unseen && filter.id.empty() && filter.card.empty() && filter.guest.empty() &&
           !filter.tap_id && filter.days.empty() && !filter.min_cents && filter.after.empty();
}

std::vector<std::optional<std::int64_t>> times_in(const pours::Explanation& explanation) {
    std::vector<std::optional<std::int64_t>> times{
        explanation.pour.shown_time_us(),
        explanation.recorded_us,
        explanation.earliest_us,
        explanation.latest_us,
        explanation.settled_us,
        explanation.card_tenure.since_us,
        explanation.card_tenure.until_us,
        explanation.keg_tenure.since_us,
        explanation.keg_tenure.until_us};
    if (explanation.resolution) {
        times.emplace_back(explanation.resolution->at_us);
    }
    for (const pours::PastCorrection& correction : explanation.corrections) {
        times.emplace_back(correction.at_us);
    }
    for (const pours::SeenMark& mark : explanation.seen) {
        times.emplace_back(mark.at_us);
    }
    return times;
}

}  // namespace

Page read_search_page(const View& view, pg::Session& session) {
    const pours::Store store = store_for(view, session);
    SearchResult result;
    result.bars = fleet::bar_names(session);
    result.labels.shows_names = !store.rules().guests.empty();
    try {
        result.filter = search_filter(view, store);
        // Counting comes first, so that the button marks no pour that arrives after the search.
        if (selects_all_unseen(result.filter)) {
            result.unseen = pours::count_unseen(session);
        }
        result.found = pours::search(store, result.filter);
        result.archived_before = pours::archived_before(session, result.filter);
        result.places = pours::places_of(session, result.found.pours);
    } catch (const Error& error) {
        if (error.code() == "missing_grants" || error.code() == "rules_lack_section") {
            const bool by_name = !result.labels.shows_names && !result.filter.guest.empty() &&
                                 !store.rules().search.empty();
            result.input_error = Error(
                ErrorKind::usage,
                by_name ? "names_hidden" : "search_unavailable",
                error.what(),
                error.hint()
            );
        } else if (error.kind() == ErrorKind::usage) {
            result.input_error = error;
        } else {
            throw;
        }
    }
    std::vector times{result.filter.from_us, result.filter.until_us};
    for (const pours::SettledPour& pour : result.found.pours) {
        times.emplace_back(pour.shown_time_us());
    }
    result.labels.times = read_local_times(view, session, times);
    return search_page(view, result);
}

pours::PoursCsv begin_pours_csv(const View& view, pg::Session& session) {
    return {search_filter(view, store_for(view, session)), view.hides_cards()};
}

Page read_charge_page(const View& view, pg::Session& session) {
    const std::string id = view.query.trimmed("id");
    if (id.empty()) {
        refuse("not_found");
    }
    const pours::Explanation explanation = pours::explain(store_for(view, session), id);
    Labels labels = view.may(Role::settle) ? read_labels(view, session, {}, {}) : Labels();
    labels.guests = explanation.guest_names;
    labels.beers = explanation.beer_names;
    labels.times = read_local_times(view, session, times_in(explanation));
    return charge_page(view, explanation, labels);
}

Page read_record_page(const View& view, pg::Session& session) {
    const std::vector<AuditEntry> entries = access::read_audit_log(
        session,
        {view.query.number("from").value_or(0), rows_per_page + 1, view.query.has("previews")}
    );
    std::map<std::int64_t, pours::ChargeValues> refunds;
    std::vector<std::string> guests;
    for (const AuditEntry& entry : entries) {
        const auto receipt = pours::parse_receipt_id(audit_subject(entry));
        if (entry.action != "/charge/void" || entry.outcome != "done" || !receipt) {
            continue;
        }
        if (const auto refund = pours::find_refund(session, *receipt, entry.at)) {
            refunds[entry.id] = *refund;
            guests.push_back(refund->guest_id);
        }
    }
    return record_page(
        view, entries, refunds, guests.empty() ? Labels() : read_labels(view, session, guests, {})
    );
}

Page read_gap_page(const View& view, pg::Session& session) {
    auto gaps = settle::list_gaps(session, settle::GapFilter::all);
    const auto gap = std::ranges::find(gaps, view.query.number("id").value_or(0), &settle::Gap::id);
    if (gap == gaps.end()) {
        refuse("not_found");
    }
    gap->lost_from = in_zone(session, gap->lost_from);
    gap->lost_until = in_zone(session, gap->lost_until);
    if (gap->seen_at) {
        gap->seen_at = in_zone(session, *gap->seen_at);
    }
    return gap_page(view, *gap);
}

}  // namespace tapline::page
