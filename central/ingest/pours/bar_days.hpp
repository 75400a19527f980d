// Decides to which bar and which business day a pour belongs (docs/reference/bars.md). Every report
// uses this, so that they agree. The name "" stands for the devices that are in no bar.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/ingest/pours/input.hpp"

namespace tapline::pours {

/// The local minute at which the day of `tapline.bar b` starts: the given one, or else the latest
/// closing time after midnight.
inline constexpr std::string_view day_start_minute_sql = R"sql(
coalesce(b.day_start_minute::int,
    (SELECT greatest(0, max(upper(h) - (lower(h) / 1440 + 1) * 1440)) FROM unnest(b.opening_hours) h))
)sql";

/// Selects (bar, opens, closes): the opening periods of this week and the two before it, as
/// tapline.bar_is_open() reads them. A bar that never opens has rows without times. A bar whose
/// hours or time zone are unknown has no row.
inline constexpr std::string_view recent_openings_sql = R"sql(
WITH known AS MATERIALIZED (SELECT name, time_zone, opening_hours FROM tapline.bar
    WHERE tapline.bar_is_open(name, now()) IS NOT NULL)
SELECT b.name AS bar, (monday + make_interval(mins => lower(p.minutes))) AT TIME ZONE b.time_zone AS opens,
    (monday + make_interval(mins => upper(p.minutes))) AT TIME ZONE b.time_zone AS closes
FROM known b LEFT JOIN unnest(b.opening_hours) AS p (minutes) ON true, generate_series(0, 14, 7) AS days_ago,
    date_trunc('week', (now() AT TIME ZONE b.time_zone) - make_interval(days => days_ago)) AS monday
)sql";

/// The expression of the indexes receipt_time_idx and receipt_untimed_idx.
inline constexpr std::string_view indexed_time_sql =
    "coalesce(r.corrected_at, r.settled_at, r.recorded_at, to_timestamp(0))";

/// The time at which the quarantined pour `q` counts.
inline constexpr std::string_view quarantined_time_sql =
    "coalesce(q.corrected_at, q.recorded_at, q.created_at)";

/// A business day of one bar, or another span of its time.
struct BarDay {
    std::string bar;
    std::string date;  ///< such as 2026-11-20
    TimeRange time;
};

/// Returns joins that add `place.bar`, the bar in which a journal was at a time. Both arguments are
/// SQL. The joins neither add nor drop rows, and all their aliases begin with "place".
[[nodiscard]] std::string join_bar_sql(std::string_view journal_id, std::string_view time);

/// The bars' calendars. The session must outlive it.
class BarDays {
  public:
    /// `zone` serves the bars that have none. By default it is the session's.
    explicit BarDays(pg::Session& session, const std::string& zone = "");

    /// Returns that day for every bar, including "" and removed bars, always in the same order.
    /// `text` is as for parse_day, and each bar has its own "today". Throws Error{usage,
    /// "bad_day"}.
    [[nodiscard]] std::vector<BarDay> find(std::string_view text, MinuteRange minutes = {}) const;

    /// Returns join_bar_sql(), and adds `business.day`, the date of the bar's day at that time.
    [[nodiscard]] std::string join_day(std::string_view journal_id, std::string_view time) const;

    /// Whether any bar has a time zone, or a day that doesn't start at midnight.
    [[nodiscard]] bool has_own_days() const;

  private:
    pg::Session* session_;
    std::string clocks_sql_;
};

/// Either a day, or the days or times between which to search. An empty text leaves that end open.
struct TypedPeriod {
    std::string day{};
    std::string from{};
    std::string until{};          ///< excluded
    std::string through{};        ///< the last day that counts, in place of `until`
    bool is_business_day = true;  ///< false: days run from midnight to midnight
};

/// Returns that period for each bar. Call it outside a transaction.
[[nodiscard]] std::vector<BarDay> searched_days(pg::Session& session, const TypedPeriod& period);

/// Keeps the day of this bar, or all if none is named. Throws Error{usage, "unknown_bar"}.
[[nodiscard]] std::vector<BarDay> only_bar(
    std::vector<BarDay> days, const std::optional<std::string>& name
);

/// From the earliest start to the latest end. `days` must not be empty.
[[nodiscard]] TimeRange span_of(const std::vector<BarDay>& days);

/// Returns the SQL condition that `time` is in the day of the bar `name`. All three are SQL, and
/// `parameter` must be bound to days_parameter().
[[nodiscard]] std::string in_days_sql(
    std::string_view time, std::string_view name, std::string_view parameter
);
[[nodiscard]] std::string days_parameter(const std::vector<BarDay>& days);

/// Returns the SQL for the time at which the receipt `r` counts: its own, or else that of the bar's
/// row, or else when it was settled. Run it under the settings of the rules, which may be null.
[[nodiscard]] std::string counted_time_sql(pg::Session& session, const bar::Rules* rules);

}  // namespace tapline::pours
