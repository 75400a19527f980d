#include "central/ingest/reconcile/late_pours.hpp"

#include "central/db/pg/decode.hpp"

namespace tapline::reconcile {

namespace {

// Defines `late`. width_bucket finds each pour's shift by binary search. A row that existed when
// its shift closed, and that an operator settled later, is a corrected booking.
constexpr std::string_view late_pours_sql = R"sql(
WITH {bar}, shift AS (SELECT s.*, row_number() OVER (ORDER BY s.opened_at) AS ordinal FROM bar_shifts s),
pour AS (
    SELECT r.journal_id, r.epoch, r.seq, r.pour_id, r.volume_ml, r.amount, r.settled_at, p.poured_at, p.created_at,
        CASE WHEN r.time_quality IN ('exact', 'corrected') THEN least(r.corrected_at, p.poured_at) ELSE p.poured_at END AS at
    FROM charges r JOIN bar_pours p ON p.pour_id = r.pour_id WHERE {open} AND r.volume_ml > 0 AND NOT {booked_by_bar}),
late AS (
    SELECT p.*, s.shift_id, CASE WHEN p.poured_at > s.closed_at THEN 'outside_shift'
            WHEN p.created_at <= s.closed_at AND EXISTS (SELECT FROM tapline.quarantine_decision d WHERE d.pour_id = p.pour_id)
            THEN 'booking_corrected' ELSE 'after_z_report' END AS cause,
        EXISTS (SELECT FROM tapline.accepted_pour a
            WHERE (a.journal_id, a.epoch, a.seq, a.code) = (p.journal_id, p.epoch, p.seq, 'late_pour')) AS accepted
    FROM pour p
    JOIN shift s ON s.ordinal = width_bucket(p.at, (SELECT array_agg(o.opened_at ORDER BY o.ordinal) FROM shift o))
    WHERE p.at <= s.closed_at AND (p.poured_at > s.closed_at OR p.settled_at > s.reported_at))
)sql";

// $1 limit, $2 days
constexpr std::string_view list_late_pours_sql = R"sql(
SELECT l.pour_id, l.shift_id, to_char(l.at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
    l.volume_ml, (l.amount * 100)::bigint, l.cause, l.accepted,
    count(*) OVER (), count(*) FILTER (WHERE is_recent) OVER (), count(*) FILTER (WHERE is_recent AND NOT l.accepted) OVER ()
FROM late l, LATERAL (SELECT l.settled_at > now() - make_interval(hours => 24 * $2::int) AS is_recent) age
ORDER BY l.settled_at DESC NULLS LAST, l.pour_id LIMIT $1::bigint
)sql";

// $1 who, $2 reason. The page reads any acceptance without a volume as that of a deleted row, so
// the volume and the amount are stored too.
constexpr std::string_view accept_late_pours_sql = R"sql(
INSERT INTO tapline.accepted_pour (journal_id, epoch, seq, code, detail, volume_ml, amount, who, reason)
SELECT l.journal_id, l.epoch, l.seq, 'late_pour', l.cause, l.volume_ml, l.amount, $1::text, $2::text FROM late l WHERE NOT l.accepted
)sql";

}  // namespace

LatePours find_late_pours(const Books& books, std::int64_t limit) {
    LatePours late;
    if (books.rules().shifts.empty()) {
        return late;
    }
    const std::string sql = std::string(late_pours_sql).append(list_late_pours_sql);
    for (const pg::Row row : books.query(sql, limit, late_pour_alert_days)) {
        pg::decode_into(row, late.listed.emplace_back(), late.count, late.recent, late.unaccepted);
    }
    return late;
}

std::int64_t accept_late_pours(
    const Books& books, const std::string& who, const std::string& reason
) {
    const std::string sql = std::string(late_pours_sql).append(accept_late_pours_sql);
    return books.query(sql, who, reason).affected();
}

}  // namespace tapline::reconcile
