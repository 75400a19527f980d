#include "central/ingest/reconcile/late_pours.hpp"

#include "central/db/pg/decode.hpp"

namespace tapline::reconcile {

namespace {

// $1 limit, $2 days. width_bucket finds each pour's shift by binary search. A row that
// existed when its shift closed, and that an operator settled later, is a corrected booking.
constexpr std::string_view late_pours_sql = R"sql(
WITH {bar}, shift AS (SELECT s.*, row_number() OVER (ORDER BY s.opened_at) AS ordinal FROM bar_shifts s),
pour AS (
    SELECT r.pour_id, r.volume_ml, r.amount, r.settled_at, p.poured_at, p.created_at,
        CASE WHEN r.time_quality IN ('exact', 'corrected') THEN least(r.corrected_at, p.poured_at) ELSE p.poured_at END AS at
    FROM charges r JOIN bar_pours p ON p.pour_id = r.pour_id WHERE {open} AND r.volume_ml > 0 AND NOT {booked_by_bar})
SELECT p.pour_id, s.shift_id, to_char(p.at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
    p.volume_ml, (p.amount * 100)::bigint,
    CASE WHEN p.poured_at > s.closed_at THEN 'outside_shift'
        WHEN p.created_at <= s.closed_at AND EXISTS (SELECT FROM tapline.quarantine_decision d WHERE d.pour_id = p.pour_id)
        THEN 'booking_corrected' ELSE 'after_z_report' END,
    count(*) OVER (), count(*) FILTER (WHERE p.settled_at > now() - make_interval(hours => 24 * $2::int)) OVER ()
FROM pour p
JOIN shift s ON s.ordinal = width_bucket(p.at, (SELECT array_agg(o.opened_at ORDER BY o.ordinal) FROM shift o))
WHERE p.at <= s.closed_at AND (p.poured_at > s.closed_at OR p.settled_at > s.reported_at)
ORDER BY p.settled_at DESC NULLS LAST, p.pour_id LIMIT $1::bigint
)sql";

}  // namespace

LatePours find_late_pours(const Books& books, std::int64_t limit) {
    LatePours late;
    if (books.rules().shifts.empty()) {
        return late;
    }
    for (const pg::Row row : books.query(late_pours_sql, limit, late_pour_alert_days)) {
        pg::decode_into(row, late.listed.emplace_back(), late.count, late.recent);
    }
    return late;
}

}  // namespace tapline::reconcile
