#include "central/ingest/settle/recovery/gap_close.hpp"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "central/ingest/settle/core/hold_guard.hpp"
#include "central/ingest/settle/times/lapse_query.hpp"
#include "common/error.hpp"

namespace tapline::settle {

namespace {

// Times are microseconds since 1970. $1 subject, $2 key, $3 start or NULL, $4 end, $5 entry or
// NULL, $6 names_new_key
constexpr std::string_view insert_lapse_sql = R"sql(
INSERT INTO tapline.lapse (subject, key, from_at, until_at, entered_at, names_new_key)
SELECT $1::text, nullif($2::text, ''), e + $3::bigint * u, e + $4::bigint * u, e + $5::bigint * u, $6::boolean
FROM (SELECT timestamptz 'epoch' AS e, interval '1 microsecond' AS u) t
)sql";

// $1 change_id, $2 its true time; {0} is the history, {1} its key and {2} its
// value. A removal just before the change is a part of it.
constexpr std::string_view backdate_sql = R"sql(
UPDATE tapline.{0} h SET changed_at = t.at, visible_at = t.at
FROM tapline.{0} c, (SELECT timestamptz 'epoch' + $2::bigint * interval '1 microsecond' AS at) t
WHERE c.change_id = $1::bigint AND h.{1} = c.{1} AND h.changed_at > t.at
    AND (h.change_id = c.change_id OR h.change_id < c.change_id AND h.{2} IS NULL)
)sql";

constexpr std::string_view close_gaps_sql =
    "UPDATE tapline.gap SET seen_by = $1::text, seen_at = clock_timestamp() WHERE seen_at IS NULL";

// $1 subjects, $2 the time from which their history is confirmed
constexpr std::string_view confirm_histories_sql = R"sql(
UPDATE tapline.history_watch SET unrecorded_until = timestamptz 'epoch' + ($2::bigint - 1) * interval '1 microsecond'
WHERE subject = ANY ($1::text[])
)sql";

// $1 the start of the gap, $2 flags_beside_history, $3 limit; {} is the
// section `search`.
constexpr std::string_view first_charges_sql = R"sql(
SELECT 0, p.card::text, p.tap::bigint, r.volume_ml, (extract(epoch FROM r.earliest_at) * 1000000)::bigint,
    (extract(epoch FROM r.latest_at) * 1000000)::bigint, r.guest_id::text, r.keg_id::text, (r.price_per_liter * 100)::bigint
FROM tapline.receipt r JOIN ({}
) AS p (key, id, short_id, card, tap, payer) ON p.key::text = r.pour_id::text
WHERE r.settled_at > to_timestamp($1::bigint / 1e6) AND r.earliest_at > to_timestamp($1::bigint / 1e6) AND r.basis = 'first_charge'
    AND r.flags & $2::int = 0 AND r.volume_ml > 0 AND p.card IS NOT NULL
LIMIT $3::bigint
)sql";

constexpr std::int64_t max_witnesses = 50'000;
constexpr std::ptrdiff_t probes_per_check = 2'000;

void store_lapse(pg::Session& session, const Lapse& lapse) {
    const auto [from_us, until_us] = lapse.period;
    const auto start_us = from_us == no_lower_bound ? std::nullopt : std::optional(from_us);
    session.query(
        insert_lapse_sql,
        lapse.subject,
        lapse.key,
        start_us,
        until_us,
        lapse.entered_us,
        lapse.names_new_key
    );
}

/// Only the built-in rules are known to charge the price as its history has it.
std::string price_key(const bar::Rules& rules, const std::string& cents_per_liter) {
    return bar::built_in_text(rules.name).empty() ? "" : cents_per_liter;
}

/// Moves a keg or price to the start of its span, in which the change is then unknown.
void store_change(
    pg::Session& session, const bar::Rules& rules, const EnteredChange& change, Interval span
) {
    if (change.subject == "cards") {
        span.from_us = change.is_new_card ? no_lower_bound : span.from_us;
        store_lapse(
            session, {change.subject, change.key, span, change.entered_us, change.names_new_key}
        );
        return;
    }
    const bool is_keg = change.subject == "kegs";
    session.query(
        is_keg ? fmt::format(backdate_sql, "tap_keg_history", "tap_id", "new_keg_id")
               : fmt::format(backdate_sql, "price_history", "beverage_id", "new_price_per_liter"),
        change.change_id,
        span.from_us
    );
    store_lapse(
        session,
        {change.subject,
         is_keg ? change.key : price_key(rules, change.value),
         span,
         change.entered_us,
         change.names_new_key}
    );
}

void store_changes(
    pg::Session& session,
    const bar::Rules& rules,
    const GapReview& review,
    const GapAnswers& answers
) {
    std::map<std::pair<std::string, std::string>, std::int64_t> previous_us;
    for (std::size_t i = 0; i < review.changes.size(); ++i) {
        const EnteredChange& change = review.changes[i];
        Interval span =
            answers.times.at(i).value_or(Interval{change.entered_us, change.entered_us});
        std::int64_t& after_us =
            previous_us.try_emplace({change.subject, change.key}, review.period.from_us)
                .first->second;
        if (span.until_us < after_us || span.from_us > change.entered_us) {
            throw Error(
                ErrorKind::usage,
                "answer_order",
                fmt::format(
                    "change {} can't have happened then: that is before the gap or an earlier "
                    "change "
                    "of the same card, tap or beer, or after it was entered",
                    i + 1
                ),
                "correct the answer, or answer `unknown`; nothing was changed"
            );
        }
        span.from_us = after_us = std::max(span.from_us, after_us + 1);
        span.until_us = std::max(span.from_us, std::min(span.until_us, change.entered_us));
        if (answers.times[i] || change.is_new_card) {
            store_change(session, rules, change, span);
        }
    }
}

/// Returns the well-dated pours of the gap that had been charged while the history was whole.
std::vector<WaitingPour> read_witnesses(
    pg::Session& session, const bar::Rules& rules, const GapReview& review
) {
    std::vector<WaitingPour> pours;
    if (!rules.search.empty()) {
        // Keys of any type are joined as text, which no index serves. The statistics don't know the
        // resent pours yet, so the planner must not expect few.
        const pg::Savepoint undoes_settings(session);
        session.run(
            "SET LOCAL enable_hashjoin = on; SET LOCAL enable_seqscan = on; SET LOCAL "
            "enable_nestloop = off"
        );
        pours = pg::decode_all<WaitingPour>(session.query(
            fmt::format(first_charges_sql, rules.search.sql),
            review.period.from_us,
            flags_beside_history,
            max_witnesses
        ));
    }
    pours.insert(pours.end(), review.waiting.begin(), review.waiting.end());
    std::erase_if(pours, [&review](const WaitingPour& pour) {
        constexpr std::int64_t minute_us = 60'000'000;
        return pour.guest_id.empty() || pour.earliest_us < review.period.from_us ||
               !pour.latest_us || *pour.latest_us > *pour.earliest_us + minute_us;
    });
    return pours;
}

/// Stores and returns the contradictions between first charges and the answers.
std::vector<Lapse> check_first_charges(
    pg::Session& session,
    const bar::Rules& rules,
    const GapReview& review,
    const GapAnswers& answers
) {
    const auto witnesses = read_witnesses(session, rules, review);
    auto lapses = LapseQuery(session, rules, review.period.from_us, false).get();
    std::vector<Probe> probes;
    for (const WaitingPour& pour : witnesses) {
        const std::int64_t at_us = *pour.latest_us;
        const auto late =
            changes_entered_late(lapses, {pour.card_uid, pour.tap_id, {at_us, at_us}});
        probes.push_back({pour.card_uid, pour.tap_id, at_us});
        probes.push_back(
            {pour.card_uid, pour.tap_id, late.empty() ? at_us : late.back()->entered_us}
        );
    }
    std::vector<Facts> facts;
    for (auto next = probes.begin(); next != probes.end();) {
        const auto first =
            std::exchange(next, std::ranges::next(next, probes_per_check, probes.end()));
        std::ranges::move(probe_facts(session, rules, {first, next}), std::back_inserter(facts));
    }
    std::vector<Lapse> found;
    std::map<std::string, std::string> lost_by_new_key;
    for (std::size_t i = 0; i < witnesses.size(); ++i) {
        const WaitingPour& pour = witnesses[i];
        const PourScope scope{pour.card_uid, pour.tap_id, {*pour.earliest_us, *pour.latest_us}};
        const Facts then = with_payer_of(facts[2 * i], facts[(2 * i) + 1]);
        // A new guest or keg may stand for a lost one, but not for two.
        const auto unless_replaced =
            [&](const std::string& key, ChangeKind kind, const std::string& new_key) {
                const bool is_replaced =
                    answers.lost_keys.contains(key) && has_new_key(lapses, scope, kind) &&
                    lost_by_new_key.try_emplace(new_key, key).first->second == key;
                return is_replaced ? "" : key;
            };
        const Assignment first{
            .guest_id = unless_replaced(
                pour.guest_id, ChangeKind::payer, then.holder.value_or(Holder{}).guest_id
            ),
            .keg_id =
                unless_replaced(pour.keg_id, ChangeKind::keg, then.keg.value_or(Keg{}).keg_id),
            .price_cents_per_liter = pour.price_cents_per_liter};
        auto contradictions = find_contradictions(lapses, scope, {{scope.interval, then}}, first);
        for (Lapse& lapse :
             store_contradictions(session, std::move(contradictions), *pour.earliest_us)) {
            lapses.push_back(found.emplace_back(std::move(lapse)));
        }
    }
    return found;
}

}  // namespace

std::vector<Lapse> close_gap(
    pg::Session& session,
    const bar::Rules& rules,
    const GapReview& review,
    const GapAnswers& answers
) {
    begin_writing(session);
    const bool has_new_changes =
        review.lists_changes && review_gap(session, rules).changes.size() != review.changes.size();
    const std::int64_t closed = session.query(close_gaps_sql, answers.who).affected();
    if ((closed > 0) != review.gap.has_value() || has_new_changes) {
        throw Error(
            ErrorKind::refused,
            "gap_changed",
            "a change was entered, or a gap opened or closed, meanwhile, so nothing was done",
            "repeat the command"
        );
    }
    if (!review.gap) {
        bar::store_history_lapses(session);
        session.query(
            confirm_histories_sql, pg::array_literal(review.subjects), review.period.from_us
        );
    }
    store_changes(session, rules, review, answers);
    for (const Lapse& lapse : answers.unknown) {
        store_lapse(session, {lapse.subject, lapse.key, review.period});
    }
    std::vector<Lapse> found;
    if (review.gap && rules.charges()) {
        bar::with_settings(session, [&] {
            found = check_first_charges(session, rules, review, answers);
        });
    }
    return found;
}

}  // namespace tapline::settle
