#include <fmt/format.h>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/pg/array.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/pours/kegs.hpp"
#include "central/ops/health/columns.hpp"
#include "central/web/data/read.hpp"

namespace tapline::page {

namespace {

// {0} the rules' `on tap`, {1} the type of keys, {2} the receipts, {3} the changes of kegs; $1 now,
// $2 limit, $3 keg_warning_s, $4 keg_rush_warning_s, $5 keg_rush_horizon_s. A keg is in the bar
// that pours it.
//
// The shorter of two estimates counts. by_day_s uses the last day, or the time since tapping but at
// least an hour. by_hour_s uses the last hour from its first pour on, but at least half an hour. It
// ignores pours without a time, because a backlog of them would look like a rush.
constexpr std::string_view kegs_sql = R"sql(
WITH drawn AS (
    SELECT keg_id, sum(volume_ml) AS day_ml, max(coalesce(corrected_at, settled_at)) AS last_pour,
        min(coalesce(corrected_at, settled_at)) AS first_pour, min(journal_id::text COLLATE "C") AS journal,
        sum(volume_ml) FILTER (WHERE corrected_at > (SELECT $1::timestamptz - interval '1 hour')) AS hour_ml,
        min(corrected_at) FILTER (WHERE corrected_at > (SELECT $1::timestamptz - interval '1 hour')) AS hour_from
    FROM {2} r WHERE settled_at >= $1::timestamptz - interval '25 hours'
    AND coalesce(corrected_at, recorded_at, settled_at) >= $1::timestamptz - interval '24 hours' GROUP BY keg_id
), tapped AS (
    SELECT new_keg_id, greatest(3600, date_part('epoch', $1::timestamptz - min(changed_at)))::bigint AS age_s
    FROM {3} h WHERE changed_at > $1::timestamptz - interval '24 hours' GROUP BY new_keg_id
), paced AS (
    SELECT t.tap, t.name, t.keg, t.beer, t.ml, r.day_ml, r.last_pour, r.journal,
        t.ml::float8 * coalesce(h.age_s, 86400) / nullif(r.day_ml, 0) AS by_day_s,
        t.ml::float8 * greatest(1800, date_part('epoch', $1::timestamptz - r.hour_from)) / nullif(r.hour_ml, 0) AS by_hour_s
    FROM ({0}
    ) AS t (tap, name, keg, beer, ml) LEFT JOIN drawn r ON r.keg_id = t.keg::{1}
    LEFT JOIN tapped h ON h.new_keg_id = t.keg::{1} AND $1::timestamptz - make_interval(secs => h.age_s + 1) <= r.first_pour
), judged AS (
    SELECT *, coalesce(ml <= 0 OR ml::float8 * 86400 < $3::float8 * day_ml
            OR least(by_day_s, by_hour_s) < $4::float8, false) AS is_due,
        CASE WHEN ml <= 0 THEN 0 ELSE least(by_day_s, CASE WHEN by_hour_s < $5::float8 THEN by_hour_s END) END AS lasts_s
    FROM paced
)
SELECT left(coalesce(k.name::text, k.tap::text), 100), left(k.beer::text, 100),
    (SELECT c.bar FROM tapline.journal j JOIN tapline.controller c ON c.name = j.controller WHERE j.journal_id = k.journal::uuid),
    coalesce(k.ml::int, 0), coalesce(k.day_ml, 0), to_json(k.last_pour) #>> ARRAY[]::text[], left(k.keg::text, 100),
    floor(k.lasts_s)::bigint, k.is_due AND k.ml > 0, 0, k.tap, k.kegs, k.empty, k.due - k.empty
FROM (SELECT *, count(*) OVER () AS kegs, count(*) FILTER (WHERE ml <= 0) OVER () AS empty,
        count(*) FILTER (WHERE is_due) OVER () AS due
    FROM judged ORDER BY is_due DESC, lasts_s, ml, tap LIMIT $2) k
ORDER BY k.is_due DESC, k.lasts_s, k.ml, k.tap
)sql";

// The section `on tap` has no size, so it is read from the bar's table where that is possible.
constexpr std::string_view has_keg_sizes_sql = R"sql(
SELECT count(*) = 3 FROM pg_attribute WHERE attrelid = to_regclass('public.kegs')
AND attname IN ('keg_id', 'initial_volume_ml', 'current_volume_ml') AND has_column_privilege(attrelid, attnum, 'SELECT')
)sql";

constexpr std::string_view keg_sizes_sql =
    "SELECT keg_id, coalesce(initial_volume_ml::int, 0) FROM public.kegs WHERE keg_id = ANY ($1)";

constexpr std::string_view recorded_keg_sizes_sql =
    "SELECT keg_id, size_ml FROM tapline.keg WHERE keg_id = ANY ($1)";

/// The same for the kegs that tapline keeps itself.
std::string recorded_kegs_sql(const bar::Rules& rules) {
    constexpr std::string_view on_tap = "k.removed_at IS NULL";
    return fmt::format(
        kegs_sql,
        fmt::format(
            "SELECT tap_id, NULL, keg_id, beer, left_ml FROM ({}) k",
            pours::keg_levels_sql(rules, on_tap)
        ),
        "bigint",
        fmt::format(
            "(SELECT *, poured_at AS corrected_at, poured_at AS recorded_at, created_at AS "
            "settled_at FROM ({}) d)",
            pours::keg_pours_sql(rules, on_tap)
        ),
        "(SELECT keg_id AS new_keg_id, tapped_at AS changed_at FROM tapline.keg)"
    );
}

struct KegRow {
    Keg keg;
    // These count all kegs, also those beyond the limit.
    std::int64_t on_tap = 0;
    std::int64_t empty = 0;
    std::int64_t low = 0;
};

// $1 taps -> those whose enrolled devices are all in one bar, and that bar
constexpr std::string_view enrolled_bars_sql = R"sql(
SELECT t.tap_id, min(c.bar) FROM tapline.controller_tap t JOIN tapline.controller c ON c.name = t.controller
WHERE t.tap_id::text = ANY($1::text[]) AND @in_service(c)
GROUP BY t.tap_id HAVING count(DISTINCT c.bar) = 1
)sql";

/// They were read in the zone of the rules, which may not be the page's.
void localize_last_pours(pg::Session& session, std::vector<Keg>& kegs) {
    pg::ArrayBuilder times_s;
    for (const Keg& keg : kegs) {
        keg.last_pour.known() ? times_s.integer(keg.last_pour.utc_s) : times_s.null();
    }
    auto keg = kegs.begin();
    for (const pg::Row row : session.query("SELECT to_timestamp(unnest($1::bigint[]))", times_s)) {
        (keg++)->last_pour = when_of(row.text(0));
    }
}

/// A keg without a pour in the last day gets the bar of the device that is enrolled for its
/// tap.
void place_idle_kegs(pg::Session& session, std::vector<Keg>& kegs) {
    std::multimap<std::string_view, Keg*> by_tap;
    pg::ArrayBuilder taps;
    for (Keg& keg : kegs) {
        if (!keg.last_pour.known()) {
            by_tap.emplace(keg.tap_id, &keg);
            taps.text(keg.tap_id);
        }
    }
    if (taps.empty()) {
        return;
    }
    for (const pg::Row row : session.query(compat::fleet_sql(enrolled_bars_sql), taps)) {
        for (auto [one, end] = by_tap.equal_range(row.text(0)); one != end; ++one) {
            one->second->bar = row.text(1);
        }
    }
}

void read_keg_sizes(pg::Session& session, bool is_recorded, std::vector<Keg>& kegs) {
    if (!is_recorded && !session.boolean(has_keg_sizes_sql)) {
        return;
    }
    pg::ArrayBuilder ids;
    for (const Keg& keg : kegs) {
        keg.id.empty() ? ids.null() : ids.text(keg.id);
    }
    std::map<std::string, std::int64_t> sizes_ml;
    for (const pg::Row row :
         session.query(is_recorded ? recorded_keg_sizes_sql : keg_sizes_sql, ids)) {
        sizes_ml.emplace(row.text(0), row.integer(1));
    }
    for (Keg& keg : kegs) {
        keg.size_ml = sizes_ml[keg.id];
    }
}

}  // namespace

void read_kegs(const Source& source, DashboardData& dashboard) {
    const bool is_recorded = source.rules != nullptr && pours::keeps_kegs(*source.rules);
    if (source.rules == nullptr || (source.rules->on_tap.empty() && !is_recorded)) {
        return;
    }
    const auto rows = pg::decode_all<KegRow>(bar::query(
        source.session,
        is_recorded ? recorded_kegs_sql(*source.rules)
                    : fmt::format(
                          kegs_sql,
                          source.rules->on_tap.sql,
                          source.key_type,
                          source.receipts_sql(),
                          "tapline.tap_keg_history"
                      ),
        source.now,
        max_kegs,
        keg_warning_s,
        keg_rush_warning_s,
        keg_rush_horizon_s
    ));
    dashboard.kegs_on_tap = rows.empty() ? 0 : rows[0].on_tap;
    dashboard.keeps_kegs = is_recorded;
    dashboard.empty_kegs = rows.empty() ? 0 : rows[0].empty;
    dashboard.low_kegs = rows.empty() ? 0 : rows[0].low;
    for (const KegRow& row : rows) {
        dashboard.kegs.push_back(row.keg);
    }
    localize_last_pours(source.session, dashboard.kegs);
    place_idle_kegs(source.session, dashboard.kegs);
    read_keg_sizes(source.session, is_recorded, dashboard.kegs);
}

}  // namespace tapline::page
