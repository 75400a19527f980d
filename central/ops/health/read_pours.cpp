#include "central/ops/health/read_pours.hpp"

#include "central/db/compat/fleet_terms.hpp"
#include "central/ingest/settle/core/flags.hpp"
#include "central/ops/health/columns.hpp"

namespace tapline::health {

namespace {

// $1 the flags of a difference. An outage lasts from a pour until its receipt, and those that are
// less than five minutes apart count as one. The conditions on flags are those of
// receipt_outage_idx. An interrupted pour (epoch 0) never was on its way.
constexpr std::string_view outages_sql = R"sql(
WITH booked AS (
    SELECT least(corrected_at, settled_at) AS poured_at, settled_at, flags FROM tapline.receipt
    WHERE flags & 49152 <> 0 AND flags & 512 = 0 AND volume_ml > 0 AND settled_at > now() - interval '24 hours'
        AND epoch > 0),
marked AS (
    SELECT *, (poured_at > max(settled_at) OVER earlier + interval '5 minutes') IS TRUE AS begins FROM booked
    WINDOW earlier AS (ORDER BY poured_at ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING))
SELECT min(poured_at), extract(epoch FROM max(settled_at) - min(poured_at))::bigint, count(*),
    count(*) FILTER (WHERE flags & $1::int <> 0)
FROM (SELECT *, count(*) FILTER (WHERE begins) OVER (ORDER BY poured_at) AS outage FROM marked) numbered
GROUP BY outage ORDER BY 1 DESC LIMIT 10
)sql";

// Receipts name no tap, but a keg is on one tap at a time. A device that has been silent since the
// other one poured was replaced by it, and a keg that left its tap between the pours was moved.
constexpr std::string_view shared_taps_sql = R"sql(
WITH last_pour AS MATERIALIZED (
    SELECT j.controller, j.reported_at, r.keg_id, r.at
    FROM tapline.journal j JOIN tapline.controller c ON c.name = j.controller
    CROSS JOIN LATERAL (SELECT keg_id, least(corrected_at, settled_at) AS at FROM tapline.receipt
        WHERE journal_id = j.journal_id ORDER BY epoch DESC, seq DESC LIMIT 1) r
    WHERE j.retired_at IS NULL AND @in_service(c) AND j.reported_at > now() - interval '24 hours' AND r.keg_id::text <> ''),
pair AS (
    SELECT *, lag(controller) OVER keg AS other, lag(at) OVER keg AS other_at, lag(reported_at) OVER keg AS other_reported_at
    FROM last_pour WINDOW keg AS (PARTITION BY keg_id ORDER BY at, controller))
SELECT p.controller, p.other FROM pair p
WHERE p.other <> p.controller AND p.other_reported_at > p.at AND NOT EXISTS (
    SELECT FROM tapline.tap_keg_history h WHERE h.old_keg_id = p.keg_id AND h.changed_at BETWEEN p.other_at AND p.at)
)sql";

}  // namespace

std::vector<Outage> read_outages(pg::Session& session) {
    return pg::decode_all<Outage>(
        session.query(outages_sql, settle::flag_booking_differs | settle::flag_price_differs)
    );
}

std::map<std::string, std::string> read_shared_taps(pg::Session& session) {
    std::map<std::string, std::string> others;
    for (const pg::Row row : session.run(compat::fleet_sql(shared_taps_sql))) {
        others.emplace(row.text(0), row.text(1));
        others.emplace(row.text(1), row.text(0));
    }
    return others;
}

}  // namespace tapline::health
