#include "central/ingest/pours/bar_days.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/pours/store.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::pours {

namespace {

constexpr std::string_view quoted_zone_sql =
    "SELECT quote_literal(coalesce(nullif($1, ''), current_setting('TimeZone')))";

// {0} day_start_minute_sql, {1} the zone of bars that have none -> one row for each bar. It is
// materialized, so that no plan computes a bar's start again for each pour.
constexpr std::string_view bar_clocks_sql = R"sql(
(WITH k (bar, zone, minute) AS MATERIALIZED (
    SELECT ''::text, NULL::text, 0 UNION ALL SELECT b.name, b.time_zone, {0} FROM tapline.bar b WHERE b.name <> '')
SELECT k.bar, coalesce(k.zone, {1}) AS zone, k.minute, make_interval(mins => k.minute) AS starts FROM k))sql";

// {0} an instant, {1} the alias of a bar's clock. A day starts at the later reading of a local time
// that is repeated or skipped, so the wall clock alone may show the new day too early.
constexpr std::string_view day_at_sql = R"sql(
(SELECT w.day - ({0} < (w.day + {1}.starts) AT TIME ZONE {1}.zone)::int AS day
    FROM (SELECT (({0} AT TIME ZONE {1}.zone) - {1}.starts)::date AS day) w))sql";

// {0} the clocks, {1} today; $1 to $3 a DayName, $4 and $5 a MinuteRange
constexpr std::string_view find_bar_days_sql = R"sql(
SELECT k.bar, to_char(d.day::timestamp, 'YYYY-MM-DD'),
    (extract(epoch FROM (d.day + make_interval(mins => f.minute)) AT TIME ZONE k.zone) * 1000000)::bigint,
    (extract(epoch FROM (d.day + make_interval(mins => u.minute)) AT TIME ZONE k.zone) * 1000000)::bigint
FROM {0} k, LATERAL {1} t,
    LATERAL (SELECT coalesce($1::date, t.day) - $2::int AS day OFFSET 0) s,
    LATERAL (SELECT s.day - coalesce((extract(isodow FROM s.day)::int - $3::int + 7) % 7, 0) AS day) d,
    LATERAL (SELECT k.minute + coalesce(($4::int - k.minute + 1440) % 1440, 0) AS minute) f,
    LATERAL (SELECT coalesce(f.minute + ($5::int - f.minute + 2880) % 1440 + 1, k.minute + 1440) AS minute) u
ORDER BY k.bar
)sql";

// {0} a journal, {1} an instant
constexpr std::string_view join_bar_at_sql = R"sql(
LEFT JOIN tapline.journal place_journal ON place_journal.journal_id = {0}
LEFT JOIN (SELECT f.journal_id, f.controller, f.left_at,
        lag(f.left_at, 1, '-infinity') OVER (PARTITION BY f.journal_id ORDER BY f.left_at) AS since
    FROM tapline.former_controller f) place_owner
    ON place_owner.journal_id = {0} AND {1} >= place_owner.since AND {1} < place_owner.left_at
LEFT JOIN tapline.controller place_device ON place_device.name = coalesce(place_owner.controller, place_journal.controller)
LEFT JOIN (SELECT f.controller, coalesce(f.bar, '') AS bar, f.left_at,
        lag(f.left_at, 1, '-infinity') OVER (PARTITION BY f.controller ORDER BY f.left_at) AS since
    FROM tapline.former_bar f) place_stay
    ON place_stay.controller = place_device.name AND {1} >= place_stay.since AND {1} < place_stay.left_at
CROSS JOIN LATERAL (SELECT coalesce(place_stay.bar, place_device.bar, '') AS bar) place
)sql";

}  // namespace

std::string join_bar_sql(std::string_view journal_id, std::string_view time) {
    return fmt::format(join_bar_at_sql, journal_id, time);
}

BarDays::BarDays(pg::Session& session, const std::string& zone)
    : session_(&session),
      clocks_sql_(
          fmt::format(bar_clocks_sql, day_start_minute_sql, session.text(quoted_zone_sql, zone))
      ) {}

std::vector<BarDay> BarDays::find(std::string_view text, MinuteRange minutes) const {
    const DayName day = parse_day_name(text);
    return pg::decode_all<BarDay>(session_->query(
        fmt::format(find_bar_days_sql, clocks_sql_, fmt::format(day_at_sql, "now()", "k")),
        day.date,
        day.days_back,
        day.weekday,
        minutes.first,
        minutes.last
    ));
}

std::string BarDays::join_day(std::string_view journal_id, std::string_view time) const {
    return fmt::format(
        "{} LEFT JOIN {} place_clock ON place_clock.bar = place.bar CROSS JOIN LATERAL {} "
        "business ",
        join_bar_sql(journal_id, time),
        clocks_sql_,
        fmt::format(day_at_sql, time, "place_clock")
    );
}

bool BarDays::has_own_days() const {
    const std::string sql = fmt::format(
        "SELECT FROM tapline.bar b WHERE b.time_zone IS NOT NULL OR {} <> 0 LIMIT 1",
        day_start_minute_sql
    );
    return !session_->query(sql).empty();
}

std::vector<BarDay> searched_days(pg::Session& session, const TypedPeriod& period) {
    const pg::Transaction same_bars(session, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ");
    const BarDays calendar(session);
    const auto everywhere = [&calendar](TimeRange time) {
        auto days = calendar.find("today");
        for (BarDay& day : days) {
            day.time = time;
        }
        return days;
    };
    const bool is_own = period.is_business_day;
    const auto whole_day = [&](const std::string& text) {
        return is_own ? calendar.find(text) : everywhere(parse_day(session, text));
    };
    if (!period.day.empty()) {
        return whole_day(period.day);
    }
    const auto starts = [&](const std::string& text, std::int64_t default_us) {
        if (is_own && !text.empty() && text.find(':') == std::string::npos) {
            return calendar.find(text);
        }
        return everywhere({text.empty() ? default_us : parse_time_us(session, text), 0});
    };
    auto days = starts(period.from, min_time_us);
    const bool has_last_day = !period.through.empty();
    const auto ends = has_last_day ? whole_day(period.through) : starts(period.until, max_time_us);
    for (std::size_t i = 0; i < days.size(); ++i) {
        days[i].time.until_us = has_last_day ? ends.at(i).time.until_us : ends.at(i).time.from_us;
    }
    const auto is_empty = [](const BarDay& day) { return day.time.until_us <= day.time.from_us; };
    if (has_last_day && std::ranges::all_of(days, is_empty)) {
        throw Error(
            ErrorKind::usage,
            "bad_period",
            "the period ends before it begins",
            "give its first and last day"
        );
    }
    return days;
}

std::vector<BarDay> only_bar(std::vector<BarDay> days, const std::optional<std::string>& name) {
    if (!name) {
        return days;
    }
    std::vector<std::string> names(days.size());
    std::ranges::transform(days, names.begin(), &BarDay::bar);
    const std::string wanted = known_spelling(*name, names);
    std::erase_if(days, [&wanted](const BarDay& day) { return day.bar != wanted; });
    if (days.empty()) {
        throw Error(
            ErrorKind::usage,
            "unknown_bar",
            fmt::format("there is no bar '{}'", printable(*name, 100)),
            "`tapline-central bars list` lists the bars"
        );
    }
    return days;
}

TimeRange span_of(const std::vector<BarDay>& days) {
    TimeRange span = days.at(0).time;
    for (const BarDay& day : days) {
        span.from_us = std::min(span.from_us, day.time.from_us);
        span.until_us = std::max(span.until_us, day.time.until_us);
    }
    return span;
}

// A lookup in JSON leaves the planner no join to misjudge. With coalesce, it expects many rows.
std::string in_days_sql(std::string_view time, std::string_view name, std::string_view parameter) {
    return fmt::format(
        "coalesce((date_part('epoch', {}) * 1000000)::bigint"
        " <@ (jsonb_object({}::text[]) ->> {})::int8range, false)",
        time,
        parameter,
        name
    );
}

std::string days_parameter(const std::vector<BarDay>& days) {
    pg::ArrayBuilder pairs;
    for (const auto& [name, date, time] : days) {
        pairs.text(name);
        pairs.text(fmt::format("[{},{})", time.from_us, std::max(time.from_us, time.until_us)));
    }
    return pairs.literal();
}

std::string counted_time_sql(pg::Session& session, const bar::Rules* rules) {
    if (rules == nullptr || rules->pours.empty()) {
        return std::string(indexed_time_sql);
    }
    const std::string rows =
        fmt::format("({}\n) AS p (id, tap, payer, keg, ml, amount, poured)", rules->pours.sql);
    const std::string type = column_type(session, rows, "p.id");
    return fmt::format(
        "coalesce(r.corrected_at, (SELECT p.poured::timestamptz FROM {} WHERE {} LIMIT 1), {})",
        rows,
        type == column_type(session, "tapline.receipt", "pour_id")
            ? "p.id = r.pour_id"
            : key_equals("p.id", type, "r.pour_id::text"),
        indexed_time_sql
    );
}

}  // namespace tapline::pours
