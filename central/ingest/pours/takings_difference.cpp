#include "central/ingest/pours/takings_difference.hpp"

#include <fmt/format.h>

#include "central/ingest/pours/store.hpp"

namespace tapline::pours {

namespace {

// Archived pours have no receipts, so their time isn't compared.
constexpr std::string_view archived_through_sql = R"sql(
SELECT max(p.ends_at) FROM tapline.period p JOIN tapline.archive_file f USING (period_id) WHERE f.row_count > 0
)sql";

// Days begin at whole minutes, so most pairs are equal before their day is computed. Each of the
// others adds the bar's row and subtracts the receipt. A row without a receipt counts for the
// bar of its tap's latest receipt, or else of the device that has the tap, or else for the only
// bar.
constexpr std::string_view differences_sql = R"sql(
WITH span AS MATERIALIZED (SELECT greatest(to_timestamp($1::bigint), ({archived})) AS since, to_timestamp($2::bigint) AS until),
pair AS MATERIALIZED (
    SELECT p.id, p.tap::text, p.poured::timestamptz AS poured, p.ml AS bar_ml, coalesce(p.amount, 0) AS bar_amount,
        r.journal_id, r.pour_id, r.at, r.ml, r.amount
    FROM (SELECT * FROM {rows} WHERE p.poured >= (SELECT since FROM span) AND p.poured < (SELECT until FROM span)) p
    FULL JOIN (SELECT * FROM ({receipts}) r WHERE r.at >= (SELECT since FROM span) AND r.at < (SELECT until FROM span)) r
        ON p.id::{key_type} = r.pour_id),
odd AS MATERIALIZED (
    SELECT o.*, CASE WHEN o.pour_id IS NULL THEN (SELECT r.journal_id FROM tapline.receipt r WHERE r.pour_id = o.id::{key_type} LIMIT 1) END AS other_journal
    FROM pair o WHERE (o.bar_ml, o.bar_amount, date_trunc('minute', o.poured)) IS DISTINCT FROM (o.ml, o.amount, date_trunc('minute', o.at))),
tap AS MATERIALIZED (
    SELECT DISTINCT ON (tap) tap, journal_id FROM (
        SELECT tap, journal_id, max(at) AS at FROM pair WHERE tap IN (SELECT tap FROM odd WHERE pour_id IS NULL) AND pour_id IS NOT NULL GROUP BY 1, 2
        UNION ALL
        SELECT t.tap_id::text, j.journal_id, NULL FROM tapline.controller_tap t JOIN tapline.journal j USING (controller)) t
    ORDER BY tap, at DESC NULLS LAST),
only_bar AS MATERIALIZED (SELECT (array_agg(j.journal_id))[1] AS journal_id FROM tapline.journal j {present_bar} HAVING count(DISTINCT place.bar) = 1),
line AS MATERIALIZED (
    SELECT coalesce(o.journal_id, o.other_journal, t.journal_id, (TABLE only_bar)) AS journal_id, side.*, CASE
        WHEN o.pour_id IS NULL AND o.other_journal IS NULL THEN CASE WHEN o.id IN ({by_hand}) THEN 'by_hand' ELSE 'other_source' END
        WHEN o.id IS NULL AND NOT EXISTS (SELECT FROM {rows} WHERE {is_its_row} OFFSET 0) THEN 'edited'
        WHEN o.id IS NOT NULL AND (o.bar_ml <> o.ml OR o.bar_amount <> o.amount) THEN 'edited' ELSE 'other_day' END AS cause
    FROM odd o LEFT JOIN tap t USING (tap)
    CROSS JOIN LATERAL (VALUES (1, o.poured, o.bar_ml, o.bar_amount), (-1, o.at, o.ml, o.amount)) AS side (sign, at, ml, amount)
    WHERE side.at IS NOT NULL AND (side.ml <> 0 OR side.amount <> 0))
SELECT business.day, place.bar, l.cause, sum(l.sign) AS pours, sum(l.sign * l.ml) AS ml, sum(l.sign * l.amount) AS amount
FROM line l {join_day} GROUP BY 1, 2, 3
)sql";

}  // namespace

std::string daily_differences_sql(
    pg::Session& session, const BarDays& days, const bar::Rules& rules, std::string_view receipts
) {
    const std::string rows =
        fmt::format("({}\n) AS p (id, tap, payer, keg, ml, amount, poured)", rules.pours.sql);
    const std::string type = column_type(session, rows, "p.id");
    const std::string key_type = column_type(session, "tapline.receipt", "pour_id");
    return fmt::format(
        fmt::runtime(differences_sql),
        fmt::arg("archived", archived_through_sql),
        fmt::arg("rows", rows),
        fmt::arg("receipts", receipts),
        fmt::arg("key_type", key_type),
        fmt::arg(
            "by_hand", rules.booked_by_hand.empty() ? "NULL" : rules.booked_by_hand.sql + "\n"
        ),
        fmt::arg(
            "is_its_row",
            type == key_type ? "p.id = o.pour_id" : key_equals("p.id", type, "o.pour_id::text")
        ),
        fmt::arg("present_bar", join_bar_sql("j.journal_id", "now()")),
        fmt::arg("join_day", days.join_day("l.journal_id", "l.at"))
    );
}

}  // namespace tapline::pours
