#include "central/ingest/reconcile/correct.hpp"

#include <chrono>

#include <fmt/format.h>

#include "central/db/pg/array.hpp"
#include "central/db/pg/decode.hpp"
#include "common/error.hpp"

namespace tapline::reconcile {

namespace {

constexpr std::string_view has_prices_sql =
    "SELECT to_regclass('tapline.price_history') IS NOT NULL";
constexpr std::string_view beverage_sql =
    "WITH {bar} SELECT b.beverage_id FROM bar_beers b"
    " WHERE b.name = $1 OR b.beverage_id::text = $1 LIMIT 1";

// $1 guest_id or NULL; $2 beverage_id or NULL, $3 its price per litre, $4 from or NULL, $5 until:
// then only these pours are checked, else those since prices are kept. 32 and 2048:
// assignment_uncertain and price_from_journal (central/ingest/settle/flags.hpp). The ids that
// settling makes are UUIDs of version 7; a row with another one was an authorisation, whose price
// is right. The rules' section `correct` makes the key of the row that corrects a pour from the
// pour's own. $6: whether the bar charges a rounded price, as settle::rounded_price computes it.
constexpr std::string_view mispriced_sql = R"sql(
WITH {bar}, kept AS (
    SELECT max(l.finished_at) AS since FROM tapline.revision_log l
    WHERE l.lineage = 'tapline' AND l.revision_id = 't0008_rules' AND l.action = 'upgrade' AND l.outcome = 'done')
SELECT w.pour_id, w.guest_id, w.guest, w.beverage, to_char(w.at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
    w.volume_ml, (w.amount * 100)::bigint, (w.right_amount * 100)::bigint
FROM (
    SELECT r.pour_id, r.guest_id, g.name AS guest, b.name AS beverage, r.corrected_at AS at,
        r.volume_ml, r.amount, round(r.volume_ml * c.price / 1000, 2) AS right_amount
    FROM tapline.receipt r
    JOIN bar_pours p ON p.pour_id = r.pour_id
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
        ELSE b.beverage_id = $2::{key} AND r.corrected_at < $5::timestamptz
            AND ($4::timestamptz IS NULL OR r.corrected_at >= $4::timestamptz) END
    AND r.time_quality IN ('exact', 'corrected') AND r.flags & 2080 = 0
    AND r.price_per_liter <> t.price AND substr(r.pour_id::text, 15, 1) = '7'
    AND ($1::{key} IS NULL OR r.guest_id = $1::{key})) w
WHERE w.amount <> w.right_amount
AND NOT EXISTS (SELECT FROM bar_changes c
    WHERE c.subject = 'guest' AND c.id = md5('tapline correction of ' || w.pour_id)::{key})
ORDER BY w.guest, w.guest_id, w.at, w.pour_id
)sql";

}  // namespace

std::vector<MispricedPour> find_mispriced(
    const Books& books,
    const std::optional<std::string>& guest_id,
    const std::optional<KnownPrice>& price
) {
    books.require_accounts("prices can't be corrected");
    if (!books.session().run(has_prices_sql)[0].boolean(0)) {
        throw Error(
            ErrorKind::refused,
            "behind_head",
            "this database keeps no price history yet: schema tapline is behind t0008",
            "run `tapline-central upgrade`, on production in a change (`tapline-central change "
            "plan`)"
        );
    }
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
        until = price->until;
        if (!price->from.empty()) {
            from = price->from;
        }
    }
    return pg::decode_all<MispricedPour>(books.query(
        mispriced_sql, guest_id, beverage_id, per_liter, from, until, books.rules().price_is_rounded
    ));
}

void book_differences(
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
        session.exec(books.rules().correct, ids, guests, charged, right, who, reason);
        transaction.commit();
    }
}

}  // namespace tapline::reconcile
