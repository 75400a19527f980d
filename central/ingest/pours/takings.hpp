// What each bar has charged for its pours, by business day, week or month. Corrections and accepted
// edits count on the day of their pour. What else the bar's own table has is listed beside them.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/ingest/pours/unsent.hpp"

namespace tapline::pours {

inline constexpr int default_takings_days = 30;
inline constexpr int max_takings_periods = 4'000;
inline constexpr int max_takings_cells = 500'000;  ///< periods times bars

struct TakingsRequest {
    std::string from;                ///< as for parse_day; empty: default_takings_days in all
    std::string until;               ///< the last day that counts; empty: today
    std::optional<std::string> bar;  ///< "" is the devices without a bar
    std::string by = "day";          ///< day, week (from Monday), month, beer or tap
};

struct TakingsSum {
    std::int64_t pours = 0;  ///< without voided ones
    std::int64_t charged_ml = 0;
    std::int64_t charged_cents = 0;

    TakingsSum& operator+=(const TakingsSum& other);
};

struct TakingsRow {
    std::string day;  ///< one of TakingsReport::periods
    std::string bar;
    TakingsSum sum;
    bool is_complete = true;  ///< no device may still hold its pours, and no archive lacks them
};

/// One beer or tap of a bar, over the whole period.
struct TakingsGroup {
    std::string name;  ///< empty if it isn't known, as for archived pours
    std::string bar;
    TakingsSum sum;
};

/// The causes for which the bar's table of pours may differ from the takings.
inline constexpr std::array<std::string_view, 4> difference_causes{
    "by_hand", "other_source", "other_day", "edited"};

/// What the bar's table has more than the takings, or less.
struct TakingsDifference {
    std::string day;  ///< one of TakingsReport::periods
    std::string bar;
    std::string cause;
    TakingsSum sum;
};

/// Dates are written as 2026-11-20, and bars are in natural order.
struct TakingsReport {
    std::string from;
    std::string until;
    std::vector<std::string> periods;    ///< the first day of each, beginning with `from`
    std::vector<TakingsRow> rows;        ///< by period and bar; none where nothing was poured
    std::vector<TakingsRow> bar_totals;  ///< their day is `from`
    TakingsSum total;
    std::vector<std::string> known_bars;  ///< all that a request may name, except ""
    std::int64_t quarantined_pours = 0;   ///< of these days; they wait, and are in no sum
    /// Sums up to this day may lack pours that were archived before t0021_bar_days.
    std::optional<std::string> incomplete_through;
    std::vector<UnsentPours> unsent;             ///< those that concern these days and bars
    std::vector<TakingsDifference> differences;  ///< by period, bar and cause
    std::string grouping;                        ///< "beer" or "tap"; the periods are then months
    std::vector<TakingsGroup> groups;            ///< by bar and name; they add up to `total`

    [[nodiscard]] bool is_complete() const { return !incomplete_through && unsent.empty(); }

    /// The takings with their differences.
    [[nodiscard]] TakingsSum total_in_bar_table() const;

    /// For each bar, the devices that may still hold pours of this one of `periods`.
    [[nodiscard]] std::map<std::string, std::set<std::string>> devices_behind(
        const std::string& period
    ) const;
};

/// Only reads, inside or outside a transaction. The session's time zone serves the bars that have
/// none. Throws Error{usage, "bad_day" | "bad_period" | "period_too_long" | "unknown_bar"}.
[[nodiscard]] TakingsReport read_takings(pg::Session& session, const TakingsRequest& request);

/// Returns the statement that adds receipts to tapline.archived_takings before they are deleted.
/// $1 is their ctids. Run it under the settings of the rules.
[[nodiscard]] std::string keep_takings_sql(
    pg::Session& session, const bar::Rules& rules, const std::string& zone
);

}  // namespace tapline::pours
