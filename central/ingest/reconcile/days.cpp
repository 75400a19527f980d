#include "central/ingest/reconcile/days.hpp"

#include <map>
#include <variant>

#include <fmt/format.h>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/pg/decode.hpp"
#include "central/db/pg/time_zone.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/wire/wire.hpp"

namespace tapline::reconcile {

namespace {

// $1 day, $2 zone
constexpr std::string_view bounds_sql =
    "SELECT (($1::date)::timestamp AT TIME ZONE $2)::text,"
    " (($1::date + 1)::timestamp AT TIME ZONE $2)::text";

// $1 zone. A zone with a number in it that isn't in this list is a rule of POSIX, and there UTC+1
// is west of UTC, as it is in the list's own Etc/GMT+1:
// https://www.postgresql.org/docs/15/datetime-posix-timezone-specs.html
constexpr std::string_view named_sql =
    "SELECT $1 !~ '[0-9]' OR $1 !~ '[+-]0*[1-9]' AND"
    " EXISTS (SELECT FROM pg_timezone_names WHERE lower(name) = lower($1))";

// Defines `compared`: each pour of the day with what it should be. An accepted edit counts as
// right. A pour has its receipt's time, or else that of the bar's row. The two kinds are read
// apart, so that each can use an index; the coalesce() of times is the expression of
// receipt_time_idx. {0} and {1} narrow the pours to each bar's day, which $4 gives.
constexpr std::string_view compared_pours_sql = R"sql(
WITH {{bar}}, of_day AS (
    SELECT p.*, r.journal_id, r.epoch, r.seq, r.time_quality, r.corrected_at AS at,
        r.volume_ml AS charged_ml, r.amount AS charged_amount, r.guest_id AS charged_guest
    FROM charges r JOIN bar_pours p ON p.pour_id = r.pour_id
    WHERE r.corrected_at IS NOT NULL
    AND coalesce(r.corrected_at, r.settled_at, r.recorded_at, to_timestamp(0)) >= $1::timestamptz
    AND coalesce(r.corrected_at, r.settled_at, r.recorded_at, to_timestamp(0)) < $2::timestamptz
    UNION ALL
    SELECT p.*, r.journal_id, r.epoch, r.seq, r.time_quality, p.poured_at, r.volume_ml, r.amount, r.guest_id
    FROM bar_pours p LEFT JOIN charges r ON r.pour_id = p.pour_id
    WHERE r.corrected_at IS NULL AND p.poured_at >= $1::timestamptz AND p.poured_at < $2::timestamptz),
compared AS (
    SELECT p.*, p.seq IS NOT NULL AS has_receipt,
        coalesce(a.volume_ml, p.charged_ml) AS right_ml, coalesce(a.amount, p.charged_amount) AS right_amount,
        CASE WHEN a.seq IS NOT NULL OR p.charged_guest = {{erased}} THEN p.guest_id ELSE p.charged_guest END AS right_guest
    FROM of_day p {0} LEFT JOIN (
        SELECT DISTINCT ON (d.journal_id, d.epoch, d.seq) d.* FROM tapline.accepted_pour d WHERE d.code = 'pour_changed'
        ORDER BY d.journal_id, d.epoch, d.seq, d.accepted_at DESC) a
    ON (a.journal_id, a.epoch, a.seq, a.volume_ml, a.amount) = (p.journal_id, p.epoch, p.seq, p.volume_ml, p.amount)
        AND a.guest_id IN (p.guest_id::text, {{erased}})
    -- A till may sell other things, too.
    WHERE p.tap_id IS NOT NULL AND ($3::int IS NULL OR p.tap_id = $3::int) AND {1})
)sql";

// $1 from, $2 to, $3 tap_id or NULL. From 0009 on poured_at is the time of settling; the receipt
// knows the pour's own.
constexpr std::string_view sums_sql = R"sql(
SELECT p.tap_id, count(*), coalesce(sum(p.volume_ml), 0)::bigint, coalesce(sum(p.amount) * 100, 0)::bigint,
    count(*) FILTER (WHERE p.has_receipt), coalesce(sum(p.right_ml), 0)::bigint, coalesce(sum(p.right_amount) * 100, 0)::bigint,
    count(*) FILTER (WHERE p.time_quality NOT IN ('exact', 'corrected')),
    coalesce(sum(p.volume_ml) FILTER (WHERE NOT p.has_receipt), 0)::bigint,
    coalesce(sum(p.amount) FILTER (WHERE NOT p.has_receipt) * 100, 0)::bigint,
    bool_or(p.has_receipt AND (p.volume_ml, p.amount, p.guest_id) IS DISTINCT FROM (p.right_ml, p.right_amount, p.right_guest))
FROM compared p
-- An authorisation that waits for its pour, or never came to one.
WHERE p.has_receipt OR p.volume_ml <> 0 OR p.amount <> 0
GROUP BY p.tap_id ORDER BY p.tap_id
)sql";

// OFFSET 0: with the LIMIT in sight, the planner would walk through all pours in their order.
constexpr std::string_view day_faults_sql = R"sql(
SELECT p.tap_id, p.pour_id, format('the table pours has %s ml, amount %s, guest %s, but the receipt has %s ml, amount %s, guest %s',
    p.volume_ml, p.amount, p.guest_id, p.right_ml, p.right_amount, p.right_guest)
FROM (SELECT * FROM compared OFFSET 0) p
WHERE p.has_receipt AND (p.volume_ml, p.amount, p.guest_id) IS DISTINCT FROM (p.right_ml, p.right_amount, p.right_guest)
ORDER BY p.poured_at, p.pour_id LIMIT 20
)sql";

constexpr std::string_view waiting_sql = R"sql(
SELECT q.raw FROM tapline.quarantine q {0}
WHERE q.state = 'waiting' AND {1}
AND coalesce(q.corrected_at, q.recorded_at, q.created_at) >= $1::timestamptz
AND coalesce(q.corrected_at, q.recorded_at, q.created_at) < $2::timestamptz
)sql";

constexpr std::string_view join_tap_bar_sql = R"sql(
LEFT JOIN (SELECT t.tap_id, min(c.bar) AS bar
    FROM tapline.controller_tap t JOIN tapline.controller c ON c.name = t.controller
    WHERE @in_service(c) GROUP BY t.tap_id) own ON own.tap_id = p.tap_id AND p.seq IS NULL
)sql";

bool is_day(const std::string& day) {
    if (day.size() != 10) {
        return false;
    }
    for (std::size_t i = 0; i < day.size(); ++i) {
        const bool dash = i == 4 || i == 7;
        if (dash ? day[i] != '-' : day[i] < '0' || day[i] > '9') {
            return false;
        }
    }
    return true;
}

struct Bounds {
    std::string from;
    std::string to;
};

Bounds bounds_of(pg::Session& session, const std::string& day, const std::string& zone) {
    if (!is_day(day)) {
        throw Error(
            ErrorKind::usage,
            "bad_day",
            fmt::format("'{}' isn't a valid date", printable(day, 40)),
            "write it as 2026-11-20"
        );
    }
    if (!session.query(named_sql, zone)[0].boolean(0)) {
        throw Error(
            ErrorKind::usage,
            "bad_zone",
            fmt::format(
                "'{}' would be read with the opposite sign: in PostgreSQL, UTC+1 is west of "
                "Greenwich",
                printable(zone, 40)
            ),
            "use a time zone name such as Europe/Berlin"
        );
    }
    try {
        return pg::decode<Bounds>(session.query(bounds_sql, day, pg::unambiguous_zone(zone))[0]);
    } catch (const Error& error) {
        if (!error.sqlstate().starts_with("22")) {
            throw;
        }
        throw Error(
            ErrorKind::usage,
            error.sqlstate() == "22023" ? "bad_zone" : "bad_day",
            fmt::format("{} in {}: {}", day, printable(zone, 40), error.what()),
            "write a day as 2026-11-20, and a zone as PostgreSQL names it, for instance "
            "Europe/Berlin"
        );
    }
}

/// The tap and volume a quarantined row names, as far as they can be read.
void add_waiting(
    const RawPour& row,
    const std::optional<std::int64_t>& wanted,
    std::map<std::int64_t, TapDay>& days
) {
    const auto* tap_id = std::get_if<std::int64_t>(row.find("tap_id"));
    if (tap_id == nullptr || (wanted && *wanted != *tap_id)) {
        return;
    }
    TapDay& day = days[*tap_id];
    day.tap_id = *tap_id;
    ++day.waiting;
    const auto ml = whole_number(row.find("volume_ml"));
    constexpr std::int64_t most_ml = 1'000'000;
    if (ml && *ml >= 0 && *ml <= most_ml) {
        day.waiting_ml += *ml;
    }
}

struct DayQueries {
    Bounds bounds;
    std::string compared;
    std::string waiting;
    std::optional<std::string> bar_days;  ///< the last parameter of both; NULL for a calendar day
};

std::vector<TapDay> read_taps(
    const Books& books, const std::optional<std::int64_t>& tap_id, const DayQueries& queries
) {
    const auto& [from, to] = queries.bounds;
    std::map<std::int64_t, TapDay> days;
    if (tap_id) {
        days[*tap_id].tap_id = *tap_id;
    }
    bool has_faults = false;
    const std::string sums = std::string(queries.compared).append(sums_sql);
    for (const pg::Row row : books.query(sums, from, to, tap_id, queries.bar_days)) {
        TapDay tap;
        bool differs = false;
        pg::decode_into(
            row,
            tap.tap_id,
            tap.rows,
            tap.volume_ml,
            tap.amount_cents,
            tap.receipt_rows,
            tap.receipt_ml,
            tap.receipt_cents,
            tap.uncertain,
            tap.own_ml,
            tap.own_cents,
            differs
        );
        has_faults = has_faults || differs;
        tap.own_rows = tap.rows - tap.receipt_rows;
        days[tap.tap_id] = tap;
    }
    if (has_faults) {
        const std::string faults = std::string(queries.compared).append(day_faults_sql);
        for (const pg::Row row : books.query(faults, from, to, tap_id, queries.bar_days)) {
            days[row.integer(0)].faults.push_back(
                {std::string(row.text(1)), std::string(row.text(2))}
            );
        }
    }
    for (const pg::Row row : books.query(queries.waiting, from, to, queries.bar_days)) {
        add_waiting(wire::decode_row(row.bytes(0)), tap_id, days);
    }
    std::vector<TapDay> list;
    for (auto& [id, one] : days) {
        list.push_back(std::move(one));
    }
    return list;
}

}  // namespace

std::vector<TapDay> read_days(
    const Books& books,
    const std::optional<std::int64_t>& tap_id,
    const std::string& day,
    const std::string& zone
) {
    const DayQueries queries{
        bounds_of(books.session(), day, zone),
        fmt::format(compared_pours_sql, "", "$4::text IS NULL"),
        fmt::format(waiting_sql, "", "$3::text IS NULL"),
        std::nullopt};
    return read_taps(books, tap_id, queries);
}

std::vector<TapDay> read_bar_days(
    const Books& books,
    const std::optional<std::int64_t>& tap_id,
    const std::vector<pours::BarDay>& days
) {
    const pours::TimeRange span = pours::span_of(days);
    const pg::Result bounds = books.session().query(
        "SELECT to_timestamp($1::bigint / 1000000), to_timestamp($2::bigint / 1000000)",
        span.from_us,
        span.until_us
    );
    const DayQueries queries{
        pg::decode<Bounds>(bounds[0]),
        fmt::format(
            compared_pours_sql,
            pours::join_bar_sql("p.journal_id", "p.at").append(compat::fleet_sql(join_tap_bar_sql)),
            pours::in_days_sql("p.at", "coalesce(own.bar, place.bar)", "$4")
        ),
        fmt::format(
            waiting_sql,
            pours::join_bar_sql("q.journal_id", pours::quarantined_time_sql),
            pours::in_days_sql(pours::quarantined_time_sql, "place.bar", "$3")
        ),
        pours::days_parameter(days)};
    return read_taps(books, tap_id, queries);
}

}  // namespace tapline::reconcile
