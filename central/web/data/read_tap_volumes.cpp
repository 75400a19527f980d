#include <fmt/format.h>

#include "central/db/pg/array.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/pours/bar_days.hpp"
#include "central/web/data/read.hpp"

namespace tapline::page {

namespace {

// {0} the rules' `pours`, {1} the type of keys, {2} the joins; $1 bars, $2 their todays, $3 limit
constexpr std::string_view tap_volumes_sql = R"sql(
SELECT to_char(business.day, 'YYYY-MM-DD'), place.bar, x.tap, count(*), sum(x.ml), business.day = d.today
FROM (SELECT r.journal_id, coalesce(r.corrected_at, p.poured::timestamptz) AS at, p.tap::bigint, p.ml::int
    FROM ({0}
    ) AS p (id, tap, payer, keg, ml, amount, poured, made) JOIN tapline.receipt r ON r.pour_id = p.id::{1}
    WHERE p.poured > now() - interval '9 days' AND p.ml <> 0 OFFSET 0) x {2}
JOIN unnest($1::text[], $2::date[]) AS d (bar, today) ON d.bar = place.bar AND business.day > d.today - 7
GROUP BY business.day, place.bar, x.tap, d.today ORDER BY 1 DESC, 2, 3 LIMIT $3::bigint
)sql";

}  // namespace

void read_tap_volumes(const Source& source, DashboardData& dashboard) {
    if (source.rules->pours.empty()) {
        return;
    }
    const pours::BarDays days(source.session);
    pg::ArrayBuilder bars, todays;
    for (const pours::BarDay& day : days.find("today")) {
        bars.text(day.bar);
        todays.text(day.date);
    }
    const std::string sql = fmt::format(
        tap_volumes_sql,
        source.rules->pours.sql,
        source.key_type,
        days.join_day("x.journal_id", "x.at")
    );
    bar::with_settings(source.session, [&] {
        dashboard.tap_volumes =
            pg::decode_all<TapVolume>(source.session.query(sql, bars, todays, max_tap_volumes));
    });
}

}  // namespace tapline::page
