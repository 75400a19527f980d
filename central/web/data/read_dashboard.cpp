#include <functional>
#include <future>

#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/pours/settled_pour.hpp"
#include "central/ops/health/columns.hpp"
#include "central/web/data/changes.hpp"
#include "central/web/data/read.hpp"
#include "common/error.hpp"

namespace tapline::page {

namespace {

// Keys of the bar are uuids beside its own revisions, and texts beside tables of somebody's own.
constexpr std::string_view calendar_sql = R"sql(
SELECT now(), (current_date - 1)::timestamptz, pg_typeof((NULL::tapline.receipt).pour_id)
)sql";

constexpr std::string_view window_sql = R"sql(
SELECT w.opens, w.closes, left(w.title, 300)
FROM (SELECT (value::json ->> 'from')::timestamptz AS opens, value::json ->> 'title' AS title,
        nullif(value::json ->> 'until', '')::timestamptz AS closes
    FROM tapline.setting WHERE key = 'planned_window' OFFSET 0) w WHERE w.closes IS NULL OR w.closes > now()
)sql";

// {0} join_last_correction, {1} the type of keys, {2} join_accepted_edit, {3} sold_columns_sql
constexpr std::string_view with_corrections_sql = R"sql((
SELECT r.journal_id, r.epoch, r.seq, r.pour_id, r.guest_id, r.recorded_at, r.corrected_at, r.settled_at,
    coalesce(c.new_keg_id::{1}, r.keg_id::{1}) AS keg_id, coalesce(c.new_volume_ml, r.volume_ml) AS volume_ml,
    coalesce(c.new_amount, r.amount) AS amount, c.seq IS NOT NULL AS is_corrected, {3}
FROM tapline.receipt r {0} {2}))sql";

constexpr std::string_view hour_starts_sql =
    "SELECT date_trunc('hour', $1::timestamptz) - make_interval(hours => n) FROM "
    "generate_series(23, 0, -1) n";

// $1 the start of the first hour -> the hour's number, the place in `delays`, pours
constexpr std::string_view arrivals_sql = R"sql(
SELECT floor(date_part('epoch', coalesce(corrected_at, settled_at) - $1::timestamptz) / 3600)::bigint,
    CASE WHEN time_quality NOT IN ('exact', 'corrected') THEN 3 WHEN settled_at - corrected_at < interval '1 minute' THEN 0
        WHEN settled_at - corrected_at < interval '1 hour' THEN 1 ELSE 2 END, count(*)
FROM tapline.receipt WHERE settled_at >= $1::timestamptz - interval '1 hour'
AND coalesce(corrected_at, settled_at) >= $1::timestamptz GROUP BY 1, 2
)sql";

class DashboardReader {
  public:
    /// Readers on one session share `source`, which the first one fills.
    DashboardReader(pg::Session& session, pg::Result calendar, std::optional<Source>& source)
        : session_(session), calendar_(std::move(calendar)), source_(source) {
        dashboard_.yesterday = when_of(yesterday());
    }

    DashboardData read_present(
        const std::string& changes_directory, health::IdleTapFinder& idle_taps
    ) {
        constexpr std::size_t recent_changes = 10;
        static_cast<health::State&>(dashboard_) = health::read_state(session_, idle_taps);
        part("safety", [&] { read_window(); });
        part("kegs", [&] {
            dashboard_.charges = source().rules == nullptr || source().rules->charges();
            if (!dashboard_.charges) {
                read_tap_volumes(source(), dashboard_);
            }
            read_kegs(source(), dashboard_);
        });
        part("changes", [&] {
            dashboard_.changes = read_changes(session_, changes_directory, recent_changes);
        });
        return std::move(dashboard_);
    }

    DashboardData read_only_kegs() {
        read_kegs(source(), dashboard_);
        return std::move(dashboard_);
    }

    DashboardData read_past() {
        part("yesterday", [&] { read_two_days(source(), dashboard_); });
        part("arrival", [&] { read_hours(); });
        return std::move(dashboard_);
    }

  private:
    [[nodiscard]] std::string_view now() const { return calendar_[0].text(0); }

    [[nodiscard]] std::string_view yesterday() const { return calendar_[0].text(1); }

    [[nodiscard]] std::string_view key_type() const { return calendar_[0].text(2); }

    void part(const char* name, const std::function<void()>& read_it) {
        health::read_part(session_, dashboard_, name, read_it);
    }

    /// Not choose_rules: settling shares what that remembers, and has another role's rights.
    const Source& source() {
        if (!source_) {
            const bar::Situation there = bar::inspect_schema(session_);
            source_.emplace(Source{
                session_,
                bar::readable(there.rules, there.schema),
                std::string(key_type()),
                std::string(now())});
        }
        return *source_;
    }

    void read_window() {
        for (const pg::Row row : session_.run(window_sql)) {
            pg::decode_into(
                row, dashboard_.window_from, dashboard_.window_until, dashboard_.window_title
            );
        }
    }

    void read_hours() {
        const pg::Result starts = session_.query(hour_starts_sql, now());
        const pg::Result counts = session_.query(arrivals_sql, starts[0].text(0));
        auto& hours = dashboard_.hours;
        for (const pg::Row row : starts) {
            hours.push_back({when_of(row.text(0))});
        }
        for (const pg::Row row : counts) {
            // A device's clock may be a little ahead.
            const auto hour = std::min(static_cast<std::size_t>(row.integer(0)), hours.size() - 1);
            hours[hour].pours.at(static_cast<std::size_t>(row.integer(1))) += row.integer(2);
        }
    }

    pg::Session& session_;
    pg::Result calendar_;
    std::optional<Source>& source_;
    DashboardData dashboard_;
};

}  // namespace

std::string corrected_receipts_sql(std::string_view key_type) {
    return fmt::format(
        with_corrections_sql,
        pours::join_last_correction,
        key_type,
        pours::join_accepted_edit,
        pours::sold_columns_sql
    );
}

bool shows_money(pg::Session& session) {
    try {
        return !bar::only_records(session);
    } catch (const Error&) {
        if (!session.is_open()) {
            throw;
        }
        return true;  // The start page reports what is wrong with the rules.
    }
}

DashboardData read_kegs_on_tap(pg::Session& session) {
    std::optional<Source> source;
    return DashboardReader(session, session.run(calendar_sql), source).read_only_kegs();
}

DashboardData read_dashboard(
    pg::Session& session,
    pg::Session* second,
    const std::string& changes_directory,
    health::IdleTapFinder& idle_taps
) {
    const pg::Result calendar = session.run(calendar_sql);
    std::optional<Source> source;
    std::optional<Source> second_source;
    DashboardReader of_past = second != nullptr ? DashboardReader(*second, calendar, second_source)
                                                : DashboardReader(session, calendar, source);
    auto reading =
        std::async(second != nullptr ? std::launch::async : std::launch::deferred, [&of_past] {
            return of_past.read_past();
        });
    DashboardData dashboard =
        DashboardReader(session, calendar, source).read_present(changes_directory, idle_taps);
    DashboardData past = reading.get();
    dashboard.takings = std::move(past.takings);
    dashboard.today = std::move(past.today);
    dashboard.hours = std::move(past.hours);
    dashboard.unread.merge(past.unread);
    return dashboard;
}

}  // namespace tapline::page
