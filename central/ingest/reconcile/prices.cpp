#include "central/ingest/reconcile/prices.hpp"

#include <fmt/format.h>

#include "central/db/pg/array.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/pours/names.hpp"
#include "central/ingest/settle/core/decision.hpp"

namespace tapline::reconcile {

namespace {

// $1 max_probed_tap -> the taps, and as many NULLs
constexpr std::string_view probed_taps_sql = R"sql(
SELECT array_agg(t.tap_id), array_agg(NULL::int)
FROM (SELECT generate_series(0, $1::int) UNION SELECT c.tap_id FROM tapline.controller_tap c) AS t (tap_id)
)sql";

// The parameters are those of the section `facts`.
constexpr std::string_view tap_prices_sql = R"sql(
SELECT format('tap %s keg %s', ($3::int[])[f.ord], f.keg), f.cents::bigint FROM ({}
) AS f (ord, pour, pour_card, pour_tap, pour_ml, card, card_status, payer, active, balance, tap_status, keg, keg_status, left_ml, cents)
WHERE f.keg IS NOT NULL AND f.cents IS NOT NULL
)sql";

constexpr std::string_view beer_prices_sql = R"sql(
SELECT DISTINCT format('beer %s', b.beer), (b.price::numeric * 100)::bigint FROM ({}
) AS b (keg, beer, name, price) WHERE b.price::numeric <> 'NaN'
)sql";

constexpr std::string_view no_beers_sql =
    ", bar_beers (keg_id, beverage_id, name) AS (SELECT NULL::{key}, NULL::{key}, '' WHERE false)";

// $1 items, $2 their wrong and $3 right cents per litre, $4 from, $5 until, $6 a guest or NULL, $7
// converted_at -> the members of MispricedPour, and whether it can be corrected
constexpr std::string_view withdrawn_charges_sql = R"sql(
SELECT c.pour_id, c.guest_id, '', coalesce(b.name, 'keg ' || c.keg_id),
    to_char(t.at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'), c.volume_ml, (c.amount * 100)::bigint,
    w.right_amount, w.right_price, r.journal_id, r.epoch, r.seq, k.corrections,
    w.is_certain AND c.amount * 100 = w.wrong_amount AND {open} AND c.guest_id::text <> {erased}
        AND ($7::timestamptz IS NULL OR r.settled_at > $7::timestamptz)
        AND (p.guest_id, p.volume_ml, p.amount, coalesce(p.keg_id, c.keg_id)) IS NOT DISTINCT FROM (c.guest_id, c.volume_ml, c.amount, c.keg_id)
FROM tapline.receipt r JOIN charges c USING (journal_id, epoch, seq)
LEFT JOIN bar_pours p ON p.pour_id = r.pour_id
LEFT JOIN bar_beers b ON b.keg_id = c.keg_id
CROSS JOIN LATERAL (SELECT coalesce(r.corrected_at, r.settled_at) AS at) t
CROSS JOIN LATERAL (
    SELECT count(*) AS corrections FROM tapline.correction k WHERE (k.journal_id, k.epoch, k.seq) = (r.journal_id, r.epoch, r.seq)) k
CROSS JOIN LATERAL (
    SELECT i.right_price, (c.volume_ml * i.wrong_price + 500) / 1000 AS wrong_amount,
        (c.volume_ml * i.right_price + 500) / 1000 AS right_amount,
        i.item IN (format('tap %s keg %s', p.tap_id, c.keg_id), format('beer %s', b.beverage_id)) AS is_certain
    FROM unnest($1::text[], $2::bigint[], $3::bigint[]) AS i (item, wrong_price, right_price)
    WHERE i.wrong_price = r.price_per_liter * 100
        AND (i.item = format('beer %s', b.beverage_id) OR starts_with(i.item, format('tap %s keg ', p.tap_id)))
    ORDER BY is_certain DESC, i.item DESC LIMIT 1) w
WHERE r.settled_at >= $4::timestamptz AND ($6::text IS NULL OR c.guest_id::text = $6::text)
AND c.amount * 100 <> w.right_amount AND (k.corrections = 0 OR c.amount * 100 = w.wrong_amount)
-- A guest who was authorised before the rollback pours at that price a little later.
AND (t.at <= $5::timestamptz OR t.at <= $5::timestamptz + interval '10 minutes' AND b.beverage_id IS NOT NULL
    AND NOT EXISTS (SELECT FROM tapline.price_history h
        WHERE h.beverage_id = b.beverage_id AND h.changed_at > $5::timestamptz AND h.changed_at < r.settled_at))
-- A pour that arrived late may be from a time when the same price was right.
AND NOT EXISTS (SELECT FROM tapline.price_history h
    WHERE h.beverage_id = coalesce(b.beverage_id, h.beverage_id) AND h.changed_at BETWEEN t.at AND $4::timestamptz
        AND h.old_price_per_liter = r.price_per_liter)
)sql";

constexpr std::string_view not_refunded_sql = R"sql(
AND NOT EXISTS (SELECT FROM bar_changes x WHERE x.subject = 'guest' AND x.id = md5('tapline correction of ' || r.pour_id)::{key})
)sql";

void add_guest_names(const Books& books, std::vector<MispricedPour>& mispriced) {
    std::vector<std::string> guest_ids;
    guest_ids.reserve(mispriced.size());
    for (const MispricedPour& pour : mispriced) {
        guest_ids.push_back(pour.guest_id);
    }
    auto names = pours::guest_names(books.session(), books.rules(), guest_ids);
    for (MispricedPour& pour : mispriced) {
        pour.guest = names[pour.guest_id];
    }
}

}  // namespace

PriceList read_price_list(pg::Session& session) {
    const bar::Rules& rules = *bar::choose_rules(session).rules;
    PriceList prices;
    const auto add = [&prices](const pg::Result& rows) {
        for (const pg::Row row : rows) {
            prices.emplace(row.text(0), row.integer(1));
        }
    };
    const pg::Result probes = session.query(probed_taps_sql, max_probed_tap);
    const std::string taps(probes[0].text(0));
    const std::string nulls(probes[0].text(1));
    add(bar::query(session, fmt::format(tap_prices_sql, rules.facts.sql), nulls, nulls, taps, nulls)
    );
    if (!rules.beers.empty()) {
        add(bar::query(session, fmt::format(beer_prices_sql, rules.beers.sql)));
    }
    for (auto& [item, cents] : prices) {
        cents = rules.price_is_rounded ? settle::rounded_price(cents) : cents;
    }
    return prices;
}

WithdrawnCharges find_withdrawn_charges(
    const Books& books, const Withdrawal& withdrawal, const std::optional<std::string>& guest_id
) {
    pg::ArrayBuilder items, wrong, right;
    for (const WithdrawnPrice& price : withdrawal.prices) {
        items.text(price.item);
        wrong.integer(price.wrong_cents_per_liter);
        right.integer(price.right_cents_per_liter);
    }
    std::string sql = "WITH {bar}";
    sql += books.rules().beers.empty() ? no_beers_sql : "";
    sql += withdrawn_charges_sql;
    sql += books.has_accounts() ? not_refunded_sql : "";
    sql += "ORDER BY c.guest_id, t.at, c.pour_id";
    WithdrawnCharges charges;
    for (const pg::Row row : books.query(
             sql,
             items,
             wrong,
             right,
             withdrawal.from,
             withdrawal.until,
             guest_id,
             withdrawal.converted_at
         )) {
        MispricedPour pour;
        bool is_correctable = false;
        pg::decode_into(row, pour, is_correctable);
        if (is_correctable) {
            charges.correctable.push_back(std::move(pour));
        } else {
            charges.doubtful.push_back(pour.pour_id);
        }
    }
    add_guest_names(books, charges.correctable);
    return charges;
}

}  // namespace tapline::reconcile
