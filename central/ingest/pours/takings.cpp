#include "central/ingest/pours/takings.hpp"

#include <algorithm>
#include <map>
#include <utility>

#include <fmt/format.h>

#include "central/db/pg/decode.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/pours/bar_days.hpp"
#include "central/ingest/pours/settled_pour.hpp"
#include "central/ingest/pours/store.hpp"
#include "central/ingest/pours/takings_difference.hpp"
#include "central/ingest/pours/takings_groups.hpp"
#include "common/error.hpp"
#include "common/natural_order.hpp"

namespace tapline::pours {

namespace {

// The planner can't estimate a range of the indexed expression, so it is kept from looking up the
// fleet once for each pour, and from sorting all pours.
constexpr std::string_view takings_settings_sql =
    "SET LOCAL jit = off; SET LOCAL enable_nestloop = off; SET LOCAL enable_mergejoin = off;"
    " SET LOCAL enable_sort = off; SET LOCAL work_mem = '32MB'";

// OFFSET 0 has each pour's time computed once.
constexpr std::string_view counted_receipts_sql = R"sql(
SELECT * FROM (SELECT r.journal_id, r.pour_id, {time}, {values} FROM tapline.receipt r {adjustments} WHERE {condition} OFFSET 0)
    AS r (journal_id, pour_id, at, ml, amount)
)sql";

// {0} counted receipts, {1} the join of their days
constexpr std::string_view daily_totals_sql = R"sql(
SELECT business.day, place.bar, count(*) FILTER (WHERE r.ml <> 0 OR r.amount <> 0) AS pours, sum(r.ml) AS ml, sum(r.amount) AS amount
FROM ({0}) r {1} GROUP BY 1, 2
)sql";

// $1 and $2 seconds. A pour of unknown time is settled any time later, or up to a day earlier by a
// clock that is ahead.
constexpr std::string_view receipts_in_span_sql = R"sql(
{0} >= to_timestamp($1::bigint) AND {0} < to_timestamp($2::bigint)
OR r.corrected_at IS NULL AND {0} >= to_timestamp($1::bigint - 86400)
)sql";

constexpr std::string_view archived_totals_sql =
    "UNION ALL SELECT day, coalesce(bar, ''), pours, volume_ml, amount FROM "
    "tapline.archived_takings";

// {0} daily totals; $3 to $5 each bar with its first and last day, $6 the unit, $7 the first day.
// One statement reads receipts and archived totals, so an archive run can't change the sum.
constexpr std::string_view period_totals_sql = R"sql(
SELECT to_char(greatest(date_trunc($6::text, t.day::timestamp), $7::date), 'YYYY-MM-DD'), t.bar,
    sum(t.pours)::bigint, sum(t.ml)::bigint, (sum(t.amount) * 100)::bigint, true
FROM ({0}) t JOIN unnest($3::text[], $4::date[], $5::date[]) AS w (bar, first_day, last_day)
    ON w.bar = t.bar AND t.day BETWEEN w.first_day AND w.last_day
GROUP BY 1, 2
)sql";

// The same for daily differences.
constexpr std::string_view period_differences_sql = R"sql(
SELECT to_char(greatest(date_trunc($6::text, t.day::timestamp), $7::date), 'YYYY-MM-DD'), t.bar, t.cause,
    sum(t.pours)::bigint, sum(t.ml)::bigint, (sum(t.amount) * 100)::bigint
FROM ({0}) t JOIN unnest($3::text[], $4::date[], $5::date[]) AS w (bar, first_day, last_day)
    ON w.bar = t.bar AND t.day BETWEEN w.first_day AND w.last_day
GROUP BY 1, 2, 3 HAVING sum(t.ml) <> 0 OR sum(t.amount) <> 0 ORDER BY 1, 2, 3
)sql";

// $1 the unit, $2 and $3 the first and last day, $4 limit
constexpr std::string_view period_starts_sql = R"sql(
SELECT to_char(greatest(s.day, $2::date), 'YYYY-MM-DD') FROM (
    SELECT generate_series(date_trunc($1::text, $2::date::timestamp), $3::date::timestamp, ('1 ' || $1::text)::interval) AS day
    LIMIT $4::int) s
)sql";

constexpr std::string_view keep_totals_sql = R"sql(
INSERT INTO tapline.archived_takings AS k (day, bar, pours, volume_ml, amount)
SELECT t.day, nullif(t.bar, ''), t.pours, t.ml, t.amount FROM ({}) t
ON CONFLICT (day, bar) DO UPDATE
SET pours = k.pours + excluded.pours, volume_ml = k.volume_ml + excluded.volume_ml, amount = k.amount + excluded.amount
)sql";

// The date is that of the easternmost time zone.
constexpr std::string_view last_uncounted_day_sql = R"sql(
SELECT to_char(max(p.ends_at) AT TIME ZONE 'UTC' + interval '14 hours', 'YYYY-MM-DD')
FROM tapline.period p JOIN tapline.archive_file f ON f.period_id = p.period_id
WHERE f.row_count > 0 AND f.has_takings IS NOT TRUE
)sql";

std::string counted_receipts(
    pg::Session& session, const bar::Rules* rules, std::string_view condition, bool with_keg = false
) {
    std::string values(sold_columns_sql);
    if (with_keg) {
        values += ", coalesce(c.new_keg_id, r.keg_id::text) AS keg";
    }
    return fmt::format(
        fmt::runtime(counted_receipts_sql),
        fmt::arg("time", counted_time_sql(session, rules)),
        fmt::arg("values", values),
        fmt::arg("adjustments", std::string(join_last_correction).append(join_accepted_edit)),
        fmt::arg("condition", condition)
    );
}

std::string daily_totals(const BarDays& days, const std::string& receipts) {
    return fmt::format(daily_totals_sql, receipts, days.join_day("r.journal_id", "r.at"));
}

bool comes_before(const TakingsRow& left, const TakingsRow& right) {
    return left.day != right.day ? left.day < right.day : natural_less(left.bar, right.bar);
}

class TakingsReader {
  public:
    TakingsReader(pg::Session& session, const TakingsRequest& request)
        : session_(session), request_(request), days_(session) {
        if (request.by == "beer" || request.by == "tap") {
            report_.grouping = std::exchange(request_.by, "month");
        }
    }

    TakingsReport read() {
        find_days();
        list_periods();
        check_archives();
        read_rows();
        count_quarantined();
        list_unsent();
        mark_incomplete_rows();
        add_totals();
        read_groups();
        return std::move(report_);
    }

  private:
    void find_days() {
        const auto last_days = days_.find(request_.until.empty() ? "today" : request_.until);
        for (const BarDay& day : last_days) {
            if (!day.bar.empty()) {
                report_.known_bars.push_back(day.bar);
            }
        }
        std::sort(report_.known_bars.begin(), report_.known_bars.end(), natural_less);
        for (const BarDay& day : only_bar(last_days, request_.bar)) {
            report_.until = std::max(report_.until, day.date);
            last_days_[day.bar] = day;
        }
        spans_ = days_.find(request_.from.empty() ? default_first_day() : request_.from);
        std::erase_if(spans_, [this](const BarDay& day) { return !last_days_.contains(day.bar); });
        for (BarDay& span : spans_) {
            report_.from = report_.from.empty() ? span.date : std::min(report_.from, span.date);
            span.time.until_us = last_days_[span.bar].time.until_us;
        }
    }

    std::string default_first_day() {
        const pg::Result day = session_.query(
            "SELECT to_char($1::date - $2::int + 1, 'YYYY-MM-DD')",
            report_.until,
            default_takings_days
        );
        return std::string(day[0].text(0));
    }

    void list_periods() {
        const std::string& by = request_.by;
        const bool has_unit = by == "day" || by == "week" || by == "month";
        if (!has_unit || spans_.empty() || report_.until < report_.from) {
            throw Error(
                ErrorKind::usage,
                "bad_period",
                has_unit ? "the period ends before it begins" : "the period has an unknown unit",
                "give its first and last day, and group it by day, week, month, beer or tap"
            );
        }
        report_.periods = pg::decode_all<std::string>(session_.query(
            period_starts_sql, by, report_.from, report_.until, max_takings_periods + 1
        ));
        const auto periods = std::ssize(report_.periods);
        if (periods > max_takings_periods || periods * std::ssize(spans_) > max_takings_cells) {
            throw Error(
                ErrorKind::usage,
                "period_too_long",
                fmt::format("{} to {} has too many {}s to list", report_.from, report_.until, by),
                "choose a shorter period or one bar, or group it by month"
            );
        }
    }

    void check_archives() {
        const std::string day(session_.run(last_uncounted_day_sql)[0].text(0));
        if (day >= report_.from) {
            report_.incomplete_through = day;
        }
    }

    void read_rows() {
        situation_ = bar::inspect_schema(session_);
        const bar::Rules* rules = rules_ = bar::readable(situation_.rules, situation_.schema);
        if (rules != nullptr) {
            bar::apply_settings(session_);
        }
        const std::string receipts =
            counted_receipts(session_, rules, fmt::format(receipts_in_span_sql, indexed_time_sql));
        const bool has_table = rules != nullptr && !rules->pours.empty();
        const std::string differences =
            has_table ? daily_differences_sql(session_, days_, *rules, receipts) : "";
        const std::string totals = daily_totals(days_, receipts).append(archived_totals_sql);
        session_.run(takings_settings_sql);
        report_.rows =
            pg::decode_all<TakingsRow>(by_period(fmt::format(period_totals_sql, totals)));
        if (has_table) {
            report_.differences = pg::decode_all<TakingsDifference>(
                by_period(fmt::format(period_differences_sql, differences))
            );
        }
        std::sort(report_.rows.begin(), report_.rows.end(), comes_before);
    }

    pg::Result by_period(const std::string& sql) {
        pg::ArrayBuilder names, first_days, last_days;
        for (const BarDay& span : spans_) {
            names.text(span.bar);
            first_days.text(span.date);
            last_days.text(last_days_[span.bar].date);
        }
        const TimeRange span = span_of(spans_);
        return session_.query(
            sql,
            span.from_us / 1'000'000,
            span.until_us / 1'000'000,
            names,
            first_days,
            last_days,
            request_.by,
            report_.from
        );
    }

    void read_groups() {
        if (report_.grouping.empty()) {
            return;
        }
        std::vector<TakingsGroup> found;
        if (rules_ != nullptr) {
            const std::string receipts = counted_receipts(
                session_, rules_, fmt::format(receipts_in_span_sql, indexed_time_sql), true
            );
            found = pg::decode_all<TakingsGroup>(by_period(takings_groups_sql(
                *rules_, report_.grouping, receipts, days_.join_day("r.journal_id", "r.at")
            )));
        }
        add_groups(session_, rules_, std::move(found), report_);
    }

    void count_quarantined() {
        const std::string sql = fmt::format(
            "SELECT count(*) FROM tapline.quarantine q {} WHERE q.state = 'waiting' AND {}",
            join_bar_sql("q.journal_id", quarantined_time_sql),
            in_days_sql(quarantined_time_sql, "place.bar", "$1")
        );
        report_.quarantined_pours = session_.integer(sql, days_parameter(spans_));
    }

    void list_unsent() {
        report_.unsent = find_unsent_pours(session_, days_);
        std::erase_if(report_.unsent, [this](const UnsentPours& unsent) {
            const auto span = std::ranges::find(spans_, unsent.bar, &BarDay::bar);
            return span == spans_.end() || !unsent.overlaps(span->date, last_days_[span->bar].date);
        });
    }

    void mark_incomplete_rows() {
        auto row = report_.rows.begin();
        for (const std::string& period : report_.periods) {
            const auto behind = report_.devices_behind(period);
            for (; row != report_.rows.end() && row->day == period; ++row) {
                row->is_complete =
                    period > report_.incomplete_through.value_or("") && !behind.contains(row->bar);
            }
        }
    }

    void add_totals() {
        std::map<std::string, TakingsSum> by_bar;
        for (const TakingsRow& row : report_.rows) {
            by_bar[row.bar] += row.sum;
            report_.total += row.sum;
        }
        for (const auto& [name, sum] : by_bar) {
            const bool is_behind = std::ranges::count(report_.unsent, name, &UnsentPours::bar) > 0;
            report_.bar_totals.push_back(
                {report_.from, name, sum, !is_behind && !report_.incomplete_through}
            );
        }
        std::sort(report_.bar_totals.begin(), report_.bar_totals.end(), comes_before);
    }

    pg::Session& session_;
    TakingsRequest request_;
    BarDays days_;
    bar::Situation situation_;
    const bar::Rules* rules_ = nullptr;  ///< of situation_, if this role may read their tables
    std::map<std::string, BarDay> last_days_;
    std::vector<BarDay> spans_;  ///< each bar's first date, and the time of its whole period
    TakingsReport report_;
};

}  // namespace

TakingsSum& TakingsSum::operator+=(const TakingsSum& other) {
    pours += other.pours;
    charged_ml += other.charged_ml;
    charged_cents += other.charged_cents;
    return *this;
}

TakingsSum TakingsReport::total_in_bar_table() const {
    TakingsSum sum = total;
    for (const TakingsDifference& difference : differences) {
        sum += difference.sum;
    }
    return sum;
}

std::map<std::string, std::set<std::string>> TakingsReport::devices_behind(const std::string& period
) const {
    const auto next = std::ranges::upper_bound(periods, period);
    std::map<std::string, std::set<std::string>> devices;
    for (const UnsentPours& pours : unsent) {
        if (pours.last_day >= period && (next == periods.end() || pours.first_day < *next)) {
            devices[pours.bar].insert(pours.device);
        }
    }
    return devices;
}

TakingsReport read_takings(pg::Session& session, const TakingsRequest& request) {
    const bool is_nested = session.in_transaction();
    const Scope scope(session);
    if (!is_nested) {
        // Otherwise a bar that is renamed between two statements would drop out of the sums.
        session.run("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY");
    }
    return TakingsReader(session, request).read();
}

std::string keep_takings_sql(
    pg::Session& session, const bar::Rules& rules, const std::string& zone
) {
    const BarDays days(session, zone);
    return fmt::format(
        keep_totals_sql,
        daily_totals(
            days,
            counted_receipts(session, &rules, "r.ctid = ANY (ARRAY(SELECT unnest($1::tid[])))")
        )
    );
}

}  // namespace tapline::pours
