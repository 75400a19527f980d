#include <fmt/format.h>

#include "central/db/pg/array.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/pours/bar_days.hpp"
#include "central/ingest/pours/unsent.hpp"
#include "central/ops/health/columns.hpp"
#include "central/web/data/read.hpp"
#include "common/error.hpp"
#include "common/wire/wire.hpp"

namespace tapline::page {

namespace {

// An edit by SQL is no problem once `reconcile --accept-repair` has accepted the row as it is now.
constexpr std::string_view edit_accepted_sql = R"sql(EXISTS (SELECT FROM tapline.accepted_pour a
    WHERE (a.journal_id, a.epoch, a.seq) = (r.journal_id, r.epoch, r.seq)
    AND (coalesce(a.volume_ml, 0), coalesce(a.amount, 0)) = (coalesce(p.ml::int, 0), coalesce(p.amount::numeric, 0))))sql";

// $1 bars, and the starts of their $2 yesterday, $3 today and $4 tomorrow
constexpr std::string_view join_two_days_sql = R"sql(
LEFT JOIN unnest($1::text[], $2::timestamptz[], $3::timestamptz[], $4::timestamptz[]) AS d (bar, yesterday, today, tomorrow)
    ON d.bar = place.bar
)sql";

// {0} the rules' `pours`, {1} the type of keys, {2} the receipts, {3} whether an edit is accepted,
// {4} the joins, {5} before_setup_sql or nothing; $5 and $6 the span of all yesterdays, in seconds
//
// settled_at is indexed, and settling believes an unchecked clock that is up to a day
// ahead. Pours that are today's in every bar skip the costly lookup in the bar's table. Other days
// form a group instead of being filtered, so that the planner expects many rows and joins the fleet
// by hash.
constexpr std::string_view two_days_sql = R"sql(
SELECT d.bar, CASE WHEN x.at >= d.yesterday AND x.at < d.tomorrow THEN x.at >= d.today END,
    sum(x.volume_ml), sum(x.sold_ml), (sum(x.sold_amount) * 100)::bigint,
    coalesce(sum(x.charged_ml), 0), coalesce(sum(x.charged) * 100, 0)::bigint,
    count(*) FILTER (WHERE x.is_altered), count(*) FILTER (WHERE x.is_corrected)
FROM (
    SELECT r.journal_id, coalesce(r.corrected_at, p.poured::timestamptz, r.settled_at) AS at, r.volume_ml,
        r.sold_ml, r.sold_amount, r.is_corrected, p.ml::int AS charged_ml, p.amount::numeric AS charged,
        (p.ml::int, p.amount::numeric) IS DISTINCT FROM (r.volume_ml, r.amount) AND NOT {3} AS is_altered
    FROM {2} r LEFT JOIN ({0}
    ) AS p (id, tap, payer, keg, ml, amount, poured, made) ON p.id::{1} = r.pour_id
    WHERE (r.settled_at >= to_timestamp($5::bigint - 86400){5})
    AND coalesce(r.corrected_at >= to_timestamp($5::bigint) AND r.corrected_at < to_timestamp($6::bigint), true)
    UNION ALL
    SELECT r.journal_id, r.corrected_at, r.volume_ml, r.sold_ml, r.sold_amount, r.is_corrected, NULL, NULL, false FROM {2} r
    WHERE (r.settled_at >= to_timestamp($6::bigint - 86400){5}) AND r.corrected_at >= to_timestamp($6::bigint)
) x {4}
GROUP BY 1, 2
)sql";

// Pours that the bar booked before the setup have no time of settling. Reading them takes long, so
// only a fleet that is newer than $1 does.
constexpr std::string_view before_setup_sql =
    " OR r.settled_at IS NULL AND r.corrected_at IS NOT NULL";
constexpr std::string_view older_device_sql =
    "SELECT FROM tapline.controller WHERE first_seen < to_timestamp($1::bigint) LIMIT 1";

struct DaySums {
    std::string bar;
    std::optional<bool> is_today;  ///< nullopt: neither today nor yesterday
    std::int64_t drawn_ml = 0;
    std::int64_t sold_ml = 0;
    std::int64_t sold_cents = 0;
    std::int64_t charged_ml = 0;
    std::int64_t charged_cents = 0;
    std::int64_t altered = 0;
    std::int64_t corrected = 0;
};

/// Stands for `pours` where the rules have no such section.
constexpr std::string_view receipts_as_pours_sql =
    "SELECT pour_id, 0, guest_id, keg_id, volume_ml, amount, corrected_at, settled_at FROM {} r";

// In both, {0} is the joins and {1} quarantined_time_sql.
constexpr std::string_view written_off_sql = R"sql(
SELECT d.bar, sum(w.volume_ml) FROM tapline.write_off w JOIN tapline.quarantine q USING (quarantine_id) {0}
WHERE {1} >= d.yesterday AND {1} < d.today GROUP BY 1
)sql";

constexpr std::string_view quarantined_sql = R"sql(
SELECT d.bar, q.raw FROM tapline.quarantine q {0}
WHERE q.state = 'waiting' AND {1} >= d.yesterday AND {1} < d.today LIMIT $5
)sql";

class TwoDaysReader {
  public:
    explicit TwoDaysReader(const Source& source) : source_(source), days_(source.session) {}

    void read_into(DashboardData& dashboard) {
        read_calendar();
        read_receipts();
        read_write_offs();
        read_quarantined();
        for (auto& [name, takings] : takings_) {
            takings.day = today_[name].previous_day;
        }
        dashboard.takings = std::move(takings_);
        dashboard.today = std::move(today_);
    }

  private:
    void read_calendar() {
        constexpr std::int64_t second_us = 1'000'000;
        std::map<std::string, pours::BarDay> yesterdays;
        for (const pours::BarDay& day : days_.find("yesterday")) {
            yesterdays.emplace(day.bar, day);
        }
        for (const pours::BarDay& day : days_.find("today")) {
            const auto found = yesterdays.find(day.bar);
            if (found == yesterdays.end()) {
                continue;  // It was created just now.
            }
            const auto [from_us, until_us] = found->second.time;
            bars_.text(day.bar);
            starts_[0].timestamp_us(from_us);
            starts_[1].timestamp_us(until_us);
            starts_[2].timestamp_us(day.time.until_us);
            from_s_ = std::min(from_s_, from_us / second_us);
            until_s_ = std::max(until_s_, until_us / second_us);
            today_[day.bar] = {.previous_day = found->second.date};
        }
    }

    [[nodiscard]] static std::string joins(std::string_view journal_id, std::string_view time) {
        return pours::join_bar_sql(journal_id, time).append(join_two_days_sql);
    }

    [[nodiscard]] static std::string for_quarantine(std::string_view sql) {
        const std::string_view time = pours::quarantined_time_sql;
        return fmt::format(fmt::runtime(sql), joins("q.journal_id", time), time);
    }

    template <typename... Args>
    pg::Result query(const std::string& sql, const Args&... more) {
        return source_.session.query(sql, bars_, starts_[0], starts_[1], starts_[2], more...);
    }

    void read_receipts() {
        const bool has_pours = source_.rules != nullptr && !source_.rules->pours.empty();
        const std::string receipts = source_.receipts_sql();
        const std::string sql = fmt::format(
            two_days_sql,
            has_pours ? source_.rules->pours.sql : fmt::format(receipts_as_pours_sql, receipts),
            source_.key_type,
            receipts,
            edit_accepted_sql,
            joins("x.journal_id", "x.at"),
            source_.session.query(older_device_sql, from_s_).empty() ? before_setup_sql : ""
        );
        pg::Result rows;
        const auto run = [&] { rows = query(sql, from_s_, until_s_); };
        has_pours ? bar::with_settings(source_.session, run) : run();
        for (const DaySums& sums : pg::decode_all<DaySums>(rows)) {
            if (sums.is_today.value_or(false)) {
                Today& today = today_[sums.bar];
                today.volume_ml = sums.sold_ml;
                today.cents = sums.sold_cents;
            } else if (sums.is_today.has_value()) {
                takings_[sums.bar] = {
                    .drawn_ml = sums.drawn_ml,
                    .charged_ml = sums.charged_ml,
                    .charged_cents = sums.charged_cents,
                    .altered = sums.altered,
                    .corrected = sums.corrected};
            }
        }
    }

    void read_write_offs() {
        for (const pg::Row row : query(for_quarantine(written_off_sql))) {
            takings_[std::string(row.text(0))].written_off_ml = row.integer(1);
        }
    }

    void read_quarantined() {
        const pg::Result rows = query(for_quarantine(quarantined_sql), max_quarantined_a_day + 1);
        if (rows.rows() > max_quarantined_a_day) {
            throw Error(
                ErrorKind::data,
                "too_many_rows",
                fmt::format(
                    "more than {} of yesterday's pours are in quarantine", max_quarantined_a_day
                ),
                "use `tapline-central reconcile --day`"
            );
        }
        constexpr std::int64_t believable_ml = 1'000'000;  // as `reconcile --day` has it
        for (const pg::Row row : rows) {
            const RawPour pour = wire::decode_row(row.bytes(1));
            const auto ml = whole_number(pour.find("volume_ml"));
            if (ml && *ml > 0 && *ml <= believable_ml) {
                takings_[std::string(row.text(0))].quarantined_ml += *ml;
            }
        }
    }

    const Source& source_;
    pours::BarDays days_;
    pg::ArrayBuilder bars_;
    std::array<pg::ArrayBuilder, 3> starts_;  ///< of yesterday, today and tomorrow
    std::int64_t from_s_ = INT64_MAX;
    std::int64_t until_s_ = 0;
    std::map<std::string, Today> today_;
    std::map<std::string, Takings> takings_;
};

}  // namespace

void read_two_days(const Source& source, DashboardData& dashboard) {
    TwoDaysReader(source).read_into(dashboard);
}

void read_devices_behind(pg::Session& session, DashboardData& dashboard) {
    for (const auto& unsent : pours::find_unsent_pours(session, pours::BarDays(session))) {
        const auto today = dashboard.today.find(unsent.bar);
        if (today != dashboard.today.end() &&
            unsent.overlaps(today->second.previous_day, today->second.previous_day)) {
            today->second.behind.insert(unsent.device);
        }
    }
}

}  // namespace tapline::page
