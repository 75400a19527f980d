#include "central/ingest/hold/temporary_prices.hpp"

#include "central/db/level/schema_level.hpp"

namespace tapline::hold {

namespace {

// Settling rules read only the old prices. The new ones stay, so that settling can recognise an
// authorisation at a temporary price. A duration is measured before it is logged, hence the margin.
constexpr std::string_view void_prices_sql = R"sql(
WITH step AS (
    SELECT finished_at - (duration_ms + 5000) * interval '1 millisecond' AS began_at, finished_at
    FROM tapline.revision_log
    UNION ALL
    SELECT began_at, 'infinity' FROM tapline.revision_progress),
repriced AS (
    SELECT p.beverage_id, min(p.changed_at) AS since,
        (array_agg(p.old_price_per_liter ORDER BY p.changed_at, p.change_id))[1] AS price_before
    FROM tapline.price_history p JOIN tapline.hold h ON h.hold_id = $1 AND p.changed_at >= h.opened_at
    GROUP BY p.beverage_id
    HAVING bool_or(EXISTS (SELECT FROM step s WHERE p.changed_at BETWEEN s.began_at AND s.finished_at)))
UPDATE tapline.price_history p SET old_price_per_liter = r.price_before FROM repriced r
WHERE p.beverage_id = r.beverage_id AND p.changed_at >= r.since AND p.old_price_per_liter IS DISTINCT FROM r.price_before
)sql";

}  // namespace

void void_temporary_prices(pg::Session& session, std::int64_t hold_id) {
    if (level::has(session, level::Feature::price_history) &&
        level::has(session, level::Feature::revision_progress)) {
        session.query(void_prices_sql, hold_id);
    }
}

}  // namespace tapline::hold
