#include "central/ingest/settle/recovery/gap_review.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/settle/core/facts.hpp"
#include "central/ingest/settle/core/journal_shapes.hpp"
#include "common/error.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

namespace {

constexpr std::string_view open_period_sql = R"sql(
SELECT (extract(epoch FROM lost_from) * 1000000)::bigint, (extract(epoch FROM clock_timestamp()) * 1000000)::bigint,
    (SELECT count(*) FROM tapline.receipt r WHERE g.cause = 'device' AND r.settled_at > g.lost_from AND r.settled_at <= g.lost_until
        AND r.basis IN ('unchanged', 'only_candidate', 'tap_price') AND r.amount <> 0)
FROM tapline.gap g WHERE seen_at IS NULL ORDER BY lost_from LIMIT 1
)sql";

// $1 since when, an array of one; $2 limit; $3 whether the bar has visits; {} is the section
// `handovers`. A removal counts too, because a row that was deleted may have been inserted again.
constexpr std::string_view entered_changes_sql = R"sql(
SELECT c.subject, c.key, c.value, (extract(epoch FROM c.at) * 1000000)::bigint + 1, c.change_id, c.is_new, false FROM (
    SELECT 'cards', card_uid, '', changed_at, 0::bigint, false FROM tapline.card_guest_history WHERE new_guest_id IS NOT NULL OR NOT $3::boolean
    UNION ALL
    SELECT 'cards', h.card::text, '', h.at::timestamptz, 0, h.is_new FROM ({}
    ) AS h (card, at, is_new)
    UNION ALL
    SELECT 'kegs', tap_id::text, coalesce(new_keg_id::text, ''), changed_at, change_id, false FROM tapline.tap_keg_history
    UNION ALL
    SELECT 'prices', beverage_id::text, (new_price_per_liter * 100)::bigint::text, changed_at, change_id, false
    FROM tapline.price_history WHERE new_price_per_liter <> 'NaN') c (subject, key, value, at, change_id, is_new)
WHERE c.at > ($1::timestamptz[])[1] ORDER BY c.at, c.subject, c.key, c.change_id LIMIT $2::bigint
)sql";

// $1 keys of guests and kegs, $2 since when, an array of one -> those that were created since. Own
// tables have no opening balances, so there any key without an earlier pour may be new.
constexpr std::string_view new_keys_sql = R"sql(
SELECT b.subject_id::text FROM tapline.balance_change b WHERE b.kind = 'opening' AND b.began_at > ($2::timestamptz[])[1]
UNION
(SELECT unnest($1::text[]) FROM tapline.setting WHERE key = 'tables' AND value = 'own'
EXCEPT
SELECT unnest(ARRAY[r.guest_id::text, r.keg_id::text]) FROM tapline.receipt r
WHERE r.settled_at <= ($2::timestamptz[])[1] AND EXISTS (SELECT FROM tapline.setting WHERE key = 'tables' AND value = 'own'))
)sql";

// $1 history_lapse_code, $2 limit, $3 flags_beside_history. A pour also waits for a card, guest,
// keg or visit that the newest gap has lost.
constexpr std::string_view waiting_pours_sql = R"sql(
SELECT q.quarantine_id, q.revision, q.raw, (extract(epoch FROM q.earliest_at) * 1000000)::bigint,
    (extract(epoch FROM q.latest_at) * 1000000)::bigint, c.guest_id, c.keg_id, coalesce(c.price_cents_per_liter, 0)
FROM tapline.quarantine q
LEFT JOIN LATERAL jsonb_to_record(q.first_charge) AS c(guest_id text, keg_id text, price_cents_per_liter bigint) ON q.resend_flags & $3::int = 0
WHERE q.state = 'waiting' AND q.epoch > 0 AND (q.code IN ($1::text, 'unknown_visit')
    OR q.code IN ('unknown_card', 'unknown_tap', 'unknown_guest', 'unknown_keg', 'card_without_guest', 'tap_without_keg')
    AND (SELECT q.created_at BETWEEN g.lost_from AND coalesce(g.seen_at, 'infinity') FROM tapline.gap g
        WHERE g.cause IN ('restore', 'device') ORDER BY g.gap_id DESC LIMIT 1))
ORDER BY q.quarantine_id LIMIT $2::bigint
)sql";

/// Names each card's new holder. One handover may have left several entries, such as a new card,
/// its guest and a visit, and these become one change. A card that was only returned, or a keg that
/// only came off, leaves nothing to pour and needs no answer.
std::vector<EnteredChange> with_holders(
    pg::Session& session, const bar::Rules& rules, std::vector<EnteredChange> entries
) {
    std::vector<Probe> probes;
    for (const EnteredChange& entry : entries) {
        if (entry.subject == "cards") {
            probes.push_back({entry.key, 0, entry.entered_us});
        } else if (entry.value.empty()) {
            probes.push_back({"", std::stoll(entry.key), entry.entered_us - 1});
        }
    }
    const auto answers = probe_facts(session, rules, probes);
    auto answer = answers.begin();
    std::map<std::string, std::pair<EnteredChange*, const Facts*>> last_of_card;
    for (EnteredChange& entry : entries) {
        if (entry.subject != "cards" && !entry.value.empty()) {
            continue;
        }
        const Facts& facts = *answer++;
        if (entry.subject == "kegs") {
            entry.value = facts.keg ? facts.keg->keg_id : "";
            continue;
        }
        entry.value = facts.holder ? facts.holder->guest_id : "";
        auto& [last, before] = last_of_card[entry.key];
        if (last != nullptr &&
            (last->value.empty() || (last->value == entry.value &&
                                     (!before->visit_id || before->visit_id == facts.visit_id)))) {
            entry.is_new_card |= last->is_new_card;
            last->value.clear();
        }
        last = &entry;
        before = &facts;
    }
    std::erase_if(entries, [](const EnteredChange& entry) { return entry.value.empty(); });
    return entries;
}

std::vector<EnteredChange> read_entered_changes(
    pg::Session& session, const bar::Rules& rules, std::int64_t since_us
) {
    pg::ArrayBuilder since;
    since.timestamp_us(since_us);
    const std::string handovers =
        rules.handovers.empty() ? "SELECT '', now(), false WHERE false" : rules.handovers.sql;
    auto entries = pg::decode_all<EnteredChange>(session.query(
        fmt::format(entered_changes_sql, handovers),
        since,
        max_entered_changes + 1,
        !rules.visit_times.empty()
    ));
    if (std::ssize(entries) > max_entered_changes) {
        throw Error(
            ErrorKind::refused,
            "too_many_changes",
            fmt::format(
                "more than {} changes were entered since the gap began", max_entered_changes
            ),
            "close it without answers: tapline-central gap close --unknown all"
        );
    }
    entries = with_holders(session, rules, std::move(entries));
    const auto new_keys = pg::decode_all<std::string>(
        session.query(new_keys_sql, pg::array_literal(entries, &EnteredChange::value), since)
    );
    for (EnteredChange& entry : entries) {
        entry.names_new_key =
            entry.subject != "prices" && std::ranges::contains(new_keys, entry.value);
    }
    return entries;
}

/// Nobody can vouch for all the past, so the period starts with the oldest pour that waits.
void add_ended_lapses(GapReview& review) {
    review.period = {INT64_MAX, INT64_MIN};
    for (const WaitingPour& pour : review.waiting) {
        review.period.from_us =
            std::min(review.period.from_us, pour.earliest_us.value_or(INT64_MAX));
    }
    for (const bar::HistoryLapse& lapse : review.histories) {
        if (lapse.until_us >= review.period.from_us) {
            review.subjects.push_back(lapse.subject);
            review.period.until_us = std::max(review.period.until_us, *lapse.until_us);
        }
    }
}

}  // namespace

std::vector<WaitingPour> read_waiting_pours(pg::Session& session) {
    std::vector<WaitingPour> pours;
    for (const pg::Row row : session.query(
             waiting_pours_sql, std::string(history_lapse_code), max_gap_pours, flags_beside_history
         )) {
        WaitingPour& waiting = pours.emplace_back();
        std::string revision;
        pg::Bytes stored;
        pg::decode_into(
            row,
            waiting.id,
            revision,
            stored,
            waiting.earliest_us,
            waiting.latest_us,
            waiting.guest_id,
            waiting.keg_id,
            waiting.price_cents_per_liter
        );
        RawPour scratch;
        const RawPour raw = wire::decode_row(stored.value);
        if (const auto pour = check_pour(translated(revision, raw, scratch))) {
            waiting.card_uid = pour->card_uid;
            waiting.tap_id = pour->tap_id;
            waiting.volume_ml = pour->volume_ml;
        }
    }
    return pours;
}

GapReview review_gap(pg::Session& session, const bar::Rules& rules, bool lists_changes) {
    GapReview review;
    review.lists_changes = lists_changes;
    review.waiting = read_waiting_pours(session);
    if (rules.charges()) {
        review.histories = bar::lapses_for_rules(bar::queue_history_lapses(session).get(), rules);
    }
    const auto gaps = list_gaps(session, GapFilter::unseen);
    if (gaps.empty()) {
        add_ended_lapses(review);
        return review;
    }
    review.gap = gaps.front();
    pg::decode_into(session.run(open_period_sql)[0], review.period, review.charged_unnoticed);
    if (rules.charges()) {
        review.subjects = {"cards", "kegs", "prices"};
    }
    if (rules.charges() && lists_changes) {
        bar::with_settings(session, [&] {
            review.changes = read_entered_changes(session, rules, review.period.from_us);
        });
    }
    return review;
}

}  // namespace tapline::settle
