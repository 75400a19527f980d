#include "central/ingest/pours/unsent.hpp"

#include <fmt/format.h>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/pg/decode.hpp"

namespace tapline::pours {

namespace {

// $1 the default heartbeat, $2 missed hellos, $3 seconds of grace
//
// `overdue` is when a device counts as silent. One that is switched off at closing time was last
// heard a little earlier, so only an opening period that lasts beyond `overdue` counts. A journal
// sends its pours in order, so those that wait are no older than the last one that arrived. On a
// replaced card they are no newer than the next card. The last CASE keeps the costly @in_use from
// running for the whole fleet.
constexpr std::string_view unsent_pours_sql = R"sql(
WITH opening (bar, opens, closes) AS MATERIALIZED ({openings}),
suspect AS MATERIALIZED (
    SELECT j.journal_id, j.controller, c.bar, h.heard, CASE WHEN j.depth > 0 THEN @waiting(j) ELSE 0 END AS waiting,
        h.heard + make_interval(secs => $2::int * greatest(j.heartbeat_s, $1::int) + $3::int) AS overdue
    FROM tapline.journal j JOIN tapline.controller c ON c.name = j.controller
    CROSS JOIN LATERAL (SELECT greatest(c.last_seen, max(k.updated_at)) AS heard FROM tapline.cursor k
        WHERE k.journal_id = j.journal_id) h
    WHERE @in_service(c) AND j.reported_at IS NOT NULL AND (j.depth > 0 OR c.last_seen < now() - make_interval(secs => $3::int))),
silent AS (
    SELECT s.journal_id, CASE WHEN count(o.bar) = 0 OR count(o.opens) > 0 AND s.heard < now() - interval '7 days' THEN s.heard
        ELSE min(greatest(o.opens, s.heard)) FILTER (WHERE o.closes > s.overdue AND o.opens < now()) END AS since
    FROM suspect s LEFT JOIN opening o USING (bar) WHERE s.waiting = 0 AND s.overdue < now() GROUP BY s.journal_id, s.heard),
held (journal_id, waiting, since, until) AS MATERIALIZED (
    SELECT journal_id, 0, since, now() FROM silent WHERE since IS NOT NULL
    UNION ALL
    SELECT j.journal_id, s.waiting,
        least(j.reported_at, coalesce((SELECT least(r.corrected_at, r.settled_at) FROM tapline.receipt r
            WHERE r.journal_id = j.journal_id ORDER BY r.epoch DESC, r.seq DESC LIMIT 1), j.created_at)),
        coalesce((SELECT min(n.created_at) FROM tapline.journal n
            WHERE n.controller = j.controller AND n.created_at > j.reported_at), now())
    FROM suspect s JOIN tapline.journal j USING (journal_id) WHERE s.waiting > 0)
SELECT DISTINCT j.controller, place.bar, to_char(min(business.day) OVER journal, 'YYYY-MM-DD'),
    to_char(max(business.day) OVER journal, 'YYYY-MM-DD'), h.waiting
FROM held h JOIN tapline.journal j ON j.journal_id = h.journal_id
CROSS JOIN LATERAL (VALUES (h.since), (h.until)) AS edge (at) {join_day}
WHERE CASE WHEN h.since IS NOT NULL THEN @in_use(j) END
WINDOW journal AS (PARTITION BY h.journal_id) ORDER BY 1, 3, 2
)sql";

}  // namespace

std::vector<UnsentPours> find_unsent_pours(pg::Session& session, const BarDays& days) {
    const std::string sql = fmt::format(
        fmt::runtime(unsent_pours_sql),
        fmt::arg("openings", recent_openings_sql),
        fmt::arg("join_day", days.join_day("h.journal_id", "edge.at"))
    );
    return pg::decode_all<UnsentPours>(session.query(
        compat::fleet_sql(sql),
        compat::default_heartbeat_s,
        compat::missed_hellos,
        compat::short_grace_s
    ));
}

}  // namespace tapline::pours
