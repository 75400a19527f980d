#include "central/ingest/reconcile/correct.hpp"

#include <chrono>

#include <fmt/format.h>

#include "central/db/pg/array.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/pours/correction.hpp"
#include "central/ingest/pours/input.hpp"
#include "common/error.hpp"

namespace tapline::reconcile {

namespace {

constexpr std::string_view beverage_sql =
    "WITH {bar} SELECT b.beverage_id FROM bar_beers b"
    " WHERE b.name = $1 OR b.beverage_id::text = $1 LIMIT 1";

// $1 guest_id or NULL; $2 beverage_id or NULL, $3 its price per litre, $4 from or NULL, $5 until:
// then only these pours are checked, else those since prices are kept. 32, 2048 and 8192:
// assignment_uncertain, price_from_journal and history_lost (central/ingest/settle/core/flags.hpp).
// The ids that settling makes are UUIDs of version 7; a row with another one was an authorisation,
// whose price is right. The rules' section `correct` makes the key of the row that corrects a pour
// from the pour's own. $6: whether the bar charges a rounded price, as settle::rounded_price
// computes it. A price that the pour's own record or a person settled is left alone.
constexpr std::string_view mispriced_sql = R"sql(
WITH {bar}, timed AS (
    SELECT r.*, CASE WHEN r.latest_at IS NULL THEN r.corrected_at ELSE r.earliest_at END AS earliest,
        coalesce(r.latest_at, r.corrected_at) AS latest
    FROM tapline.receipt r WHERE r.basis IS NULL OR r.basis = 'unchanged'),
kept AS (
    SELECT max(l.finished_at) AS since FROM tapline.revision_log l
    WHERE l.lineage = 'tapline' AND l.revision_id = 't0008_rules' AND l.action = 'upgrade' AND l.outcome = 'done')
SELECT w.pour_id, w.guest_id, w.guest, w.beverage, to_char(w.at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
    w.volume_ml, (w.amount * 100)::bigint, (w.right_amount * 100)::bigint, (w.price * 100)::bigint,
    w.journal_id, w.epoch, w.seq, 0
FROM (
    SELECT r.pour_id, r.guest_id, g.name AS guest, b.name AS beverage, r.corrected_at AS at,
        r.volume_ml, r.amount, round(r.volume_ml * c.price / 1000, 2) AS right_amount, c.price,
        r.journal_id, r.epoch, r.seq, r.earliest, r.latest, r.settled_at, r.price_per_liter, b.beverage_id
    FROM timed r
    -- Whoever edited the bar's row has dealt with that pour.
    JOIN bar_pours p ON p.pour_id = r.pour_id
        AND (p.guest_id, p.volume_ml, p.amount, coalesce(p.keg_id, r.keg_id)) IS NOT DISTINCT FROM (r.guest_id, r.volume_ml, r.amount, r.keg_id)
    JOIN bar_accounts g ON g.subject = 'guest' AND g.id = r.guest_id
    JOIN bar_beers b ON b.keg_id = r.keg_id
    CROSS JOIN kept
    LEFT JOIN LATERAL (
        SELECT h.old_price_per_liter FROM tapline.price_history h
        WHERE h.beverage_id = b.beverage_id AND h.changed_at > r.corrected_at
        ORDER BY h.changed_at, h.change_id LIMIT 1) h ON true
    CROSS JOIN LATERAL (
        SELECT coalesce($3::numeric, h.old_price_per_liter, b.price_per_liter) AS price) t
    CROSS JOIN LATERAL (
        SELECT CASE WHEN NOT $6::boolean OR t.price <= 0.05 THEN t.price
            WHEN t.price % 0.2 = 0.05 THEN trunc(t.price, 1) ELSE round(t.price, 1) END AS price) c
    WHERE CASE WHEN $2::{key} IS NULL THEN r.corrected_at >= kept.since
        ELSE b.beverage_id = $2::{key} AND r.latest < $5::timestamptz
            AND ($4::timestamptz IS NULL OR r.earliest >= $4::timestamptz) END
    AND {open} AND r.earliest > {closed}
    AND r.time_quality IN ('exact', 'corrected') AND r.flags & (32 | 2048 | 8192) = 0
    AND r.price_per_liter <> t.price AND substr(r.pour_id::text, 15, 1) = '7'
    AND ($1::{key} IS NULL OR r.guest_id = $1::{key})) w
WHERE w.amount <> w.right_amount
AND NOT EXISTS (SELECT FROM tapline.price_history h
    WHERE $2::{key} IS NULL AND h.beverage_id = w.beverage_id AND h.changed_at <= w.latest
    AND (coalesce(h.visible_at, h.changed_at) >= w.earliest
        -- Older entries don't say when they became visible. If settling still charged the former price, it was later.
        OR h.visible_at IS NULL AND abs(h.old_price_per_liter - w.price_per_liter) <= CASE WHEN $6::boolean THEN 0.05 ELSE 0 END
        AND NOT EXISTS (SELECT FROM tapline.price_history n
            WHERE n.beverage_id = h.beverage_id AND n.changed_at > h.changed_at AND n.changed_at <= w.settled_at)))
AND NOT EXISTS (SELECT FROM tapline.correction k WHERE (k.journal_id, k.epoch, k.seq) = (w.journal_id, w.epoch, w.seq))
AND NOT EXISTS (SELECT FROM bar_changes c
    WHERE c.subject = 'guest' AND c.id = md5('tapline correction of ' || w.pour_id)::{key})
ORDER BY w.guest, w.guest_id, w.at, w.pour_id
)sql";

/// A typed time without an offset is in UTC, whichever zone the rules run in.
std::string with_utc_offset(pg::Session& session, const std::string& time) {
    return session.text("SELECT $1::timestamptz", pours::with_calendar_date(session, time));
}

/// Books with the rules' section `correct`, in one transaction for each guest.
void book_refunds(
    const Books& books,
    const std::vector<MispricedPour>& pours,
    const std::string& who,
    const std::string& reason
) {
    pg::Session& session = books.session();
    for (auto pour = pours.begin(); pour != pours.end();) {
        const std::string& guest_id = pour->guest_id;
        pg::ArrayBuilder ids, guests, charged, right;
        for (; pour != pours.end() && pour->guest_id == guest_id; ++pour) {
            ids.plain(pour->pour_id);
            guests.plain(guest_id);
            charged.integer(pour->charged_cents);
            right.integer(pour->right_cents);
        }
        pg::Transaction transaction(session);
        session.set_local_timeouts(std::chrono::seconds(10), std::chrono::minutes(1));
        bar::apply_settings(session);
        session.exec(books.rules().correct, ids, guests, charged, right, who, reason);
        transaction.commit();
    }
}

}  // namespace

std::vector<MispricedPour> find_mispriced(
    const Books& books,
    const std::optional<std::string>& guest_id,
    const std::optional<KnownPrice>& price
) {
    books.require_accounts("prices can't be corrected");
    std::optional<std::string> beverage_id, per_liter, from, until;
    if (price) {
        const pg::Result beverages = books.query(beverage_sql, price->beverage);
        if (beverages.empty()) {
            throw Error(
                ErrorKind::usage,
                "no_beverage",
                fmt::format("there is no beverage '{:.100}'", price->beverage),
                "give the beverage's name or key exactly as in the table `beverages`"
            );
        }
        beverage_id = beverages[0].text(0);
        per_liter = price->per_liter;
        until = with_utc_offset(books.session(), price->until);
        if (!price->from.empty()) {
            from = with_utc_offset(books.session(), price->from);
        }
        if (books.session().boolean(
                "SELECT $1::timestamptz > $2::timestamptz IS TRUE", from, until
            )) {
            throw Error(
                ErrorKind::usage,
                "bad_period",
                "the price ends before it begins",
                "--until must be later than --from"
            );
        }
    }
    return pg::decode_all<MispricedPour>(books.query(
        mispriced_sql, guest_id, beverage_id, per_liter, from, until, books.rules().price_is_rounded
    ));
}

bool appends_corrections(const Books& books) noexcept {
    return !books.rules().amend.empty();
}

void book_differences(
    const Books& books,
    const std::vector<MispricedPour>& mispriced,
    const std::string& who,
    const std::string& reason
) {
    if (!appends_corrections(books) && !books.rules().correct.empty()) {
        book_refunds(books, mispriced, who, reason);
        return;
    }
    const pours::Store store(books.session(), books.rules());
    for (const MispricedPour& pour : mispriced) {
        pours::CorrectionRequest request;
        request.id = to_string(pour.receipt);
        request.kind = pours::CorrectionKind::price;
        request.price_cents_per_liter = pour.right_price_cents_per_liter;
        request.amount_cents = pour.right_cents;
        request.who = who;
        request.reason = reason;
        request.expected_corrections = pour.corrections;
        pours::apply_correction(store, request);
    }
}

}  // namespace tapline::reconcile
