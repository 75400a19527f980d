#include <functional>
#include <future>

#include <fmt/format.h>

#include "central/db/pg/array.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/settings.hpp"
#include "central/ingest/pours/settled_pour.hpp"
#include "central/ops/health/columns.hpp"
#include "central/web/changes.hpp"
#include "central/web/read.hpp"
#include "common/error.hpp"
#include "common/wire/wire.hpp"

namespace tapline::page {

namespace {

// Keys of the bar are uuids beside its own revisions, and texts beside tables of somebody's own.
constexpr std::string_view calendar_sql = R"sql(
SELECT now(), (current_date - 1)::timestamptz, current_date::timestamptz, pg_typeof((NULL::tapline.receipt).pour_id)
)sql";

constexpr std::string_view window_sql = R"sql(
SELECT w.opens, w.closes, left(w.title, 300)
FROM (SELECT (value::json ->> 'from')::timestamptz AS opens, value::json ->> 'title' AS title,
        nullif(value::json ->> 'until', '')::timestamptz AS closes
    FROM tapline.setting WHERE key = 'planned_window' OFFSET 0) w WHERE w.closes IS NULL OR w.closes > now()
)sql";

// {0} is join_last_correction, and {1} the type of keys.
constexpr std::string_view with_corrections_sql = R"sql((
SELECT r.journal_id, r.epoch, r.seq, r.pour_id, r.guest_id, r.recorded_at, r.corrected_at, r.settled_at,
    coalesce(c.new_keg_id::{1}, r.keg_id::{1}) AS keg_id, coalesce(c.new_volume_ml, r.volume_ml) AS volume_ml,
    coalesce(c.new_amount, r.amount) AS amount, c.seq IS NOT NULL AS is_corrected
FROM tapline.receipt r {0}))sql";

// An edit by SQL is no problem once `reconcile --accept` has accepted the row as it is now.
constexpr std::string_view edit_accepted_sql = R"sql(EXISTS (SELECT FROM tapline.accepted_pour a
    WHERE (a.journal_id, a.epoch, a.seq) = (r.journal_id, r.epoch, r.seq)
    AND (coalesce(a.volume_ml, 0), coalesce(a.amount, 0)) = (coalesce(p.ml::int, 0), coalesce(p.amount::numeric, 0))))sql";

constexpr std::string_view written_off_sql = R"sql(
SELECT coalesce(c.bar, ''), sum(w.volume_ml) FROM tapline.write_off w JOIN tapline.quarantine q USING (quarantine_id)
JOIN tapline.journal j ON j.journal_id = q.journal_id JOIN tapline.controller c ON c.name = j.controller
WHERE coalesce(q.corrected_at, q.recorded_at, q.created_at) <@ tstzrange($1::timestamptz, $2::timestamptz) GROUP BY 1
)sql";

// Every revision indexes settled_at. A pour is settled after it was poured, so each of these
// statements finds its receipts by that column, with time to spare for clocks. Settling believes an
// unchecked clock that is up to a day ahead.

// {0} the rules' `pours`, {1} the type of keys, {2} the receipts, {3} whether an edit is accepted;
// $1 from, $2 until. The last condition is written so that the planner expects many rows and joins
// the fleet by hash.
constexpr std::string_view takings_sql = R"sql(
SELECT coalesce(c.bar, ''), sum(r.volume_ml), coalesce(sum(p.ml::int), 0), coalesce(sum(p.amount::numeric) * 100, 0)::bigint,
    count(*) FILTER (WHERE (p.ml::int, p.amount::numeric) IS DISTINCT FROM (r.volume_ml, r.amount) AND NOT {3}),
    count(*) FILTER (WHERE r.is_corrected)
FROM {2} r
LEFT JOIN ({0}
) AS p (id, tap, payer, keg, ml, amount, poured, made) ON p.id::{1} = r.pour_id
LEFT JOIN tapline.journal j ON j.journal_id = r.journal_id LEFT JOIN tapline.controller c ON c.name = j.controller
WHERE r.settled_at >= $1::timestamptz - interval '24 hours'
AND coalesce(r.corrected_at >= $1::timestamptz AND r.corrected_at < $2::timestamptz, true)
AND (r.corrected_at IS NOT NULL
    OR coalesce(p.poured::timestamptz, r.settled_at) <@ tstzrange($1::timestamptz, $2::timestamptz))
GROUP BY c.bar
)sql";

/// Stands for `pours` where the rules have no such section.
constexpr std::string_view receipts_as_pours_sql =
    "SELECT pour_id, 0, guest_id, keg_id, volume_ml, amount, corrected_at, settled_at FROM {} r";

constexpr std::string_view quarantined_sql = R"sql(
SELECT c.bar, q.raw FROM tapline.quarantine q
JOIN tapline.journal j ON j.journal_id = q.journal_id JOIN tapline.controller c ON c.name = j.controller
WHERE q.state = 'waiting'
AND coalesce(q.corrected_at, q.recorded_at, q.created_at) <@ tstzrange($1::timestamptz, $2::timestamptz) LIMIT $3
)sql";

// {0} the rules' `on tap`, {1} the type of keys, {2} the receipts; $1 now, $2 limit, $3
// keg_warning_s. A keg is in the bar that pours it. The pace of a fresh keg is that since it was
// tapped, over at least an hour.
constexpr std::string_view kegs_sql = R"sql(
SELECT left(coalesce(k.name::text, k.tap::text), 100), left(k.beer::text, 100),
    (SELECT c.bar FROM tapline.journal j JOIN tapline.controller c ON c.name = j.controller WHERE j.journal_id = k.journal::uuid),
    coalesce(k.ml::int, 0), coalesce(k.day_ml, 0), to_json(k.last_pour) #>> ARRAY[]::text[], k.pace_s, left(k.keg::text, 100),
    k.tap, k.kegs, k.empty, k.low
FROM (SELECT t.tap, t.name, t.keg, t.beer, t.ml, r.day_ml, r.last_pour, r.journal, count(*) OVER () AS kegs,
        count(*) FILTER (WHERE t.ml <= 0) OVER () AS empty,
        count(*) FILTER (WHERE t.ml > 0 AND t.ml::float8 * coalesce(h.pace_s, 86400) < $3::float8 * r.day_ml) OVER () AS low,
        coalesce(h.pace_s, 86400) AS pace_s,
        CASE WHEN t.ml <= 0 THEN 0 ELSE t.ml::float8 * coalesce(h.pace_s, 86400) / nullif(r.day_ml, 0) END AS lasts_s
    FROM ({0}
    ) AS t (tap, name, keg, beer, ml)
    LEFT JOIN (SELECT keg_id, sum(volume_ml) AS day_ml, max(coalesce(corrected_at, settled_at)) AS last_pour,
            min(coalesce(corrected_at, settled_at)) AS first_pour, min(journal_id::text COLLATE "C") AS journal
        FROM {2} r WHERE settled_at >= $1::timestamptz - interval '25 hours'
        AND coalesce(corrected_at, recorded_at, settled_at) >= $1::timestamptz - interval '24 hours'
        GROUP BY keg_id) r ON r.keg_id = t.keg::{1}
    LEFT JOIN (SELECT new_keg_id, greatest(3600, date_part('epoch', $1::timestamptz - min(changed_at)))::bigint AS pace_s
        FROM tapline.tap_keg_history WHERE changed_at > $1::timestamptz - interval '24 hours' GROUP BY new_keg_id) h
        ON h.new_keg_id = t.keg::{1} AND $1::timestamptz - make_interval(secs => h.pace_s + 1) <= r.first_pour
    ORDER BY lasts_s, t.ml, t.tap LIMIT $2) k
ORDER BY k.lasts_s, k.ml, k.tap
)sql";

struct KegRow {
    Keg keg;
    std::string tap_id;
    // These count all kegs, also those beyond the limit.
    std::int64_t on_tap = 0;
    std::int64_t empty = 0;
    std::int64_t low = 0;
};

// $1 taps -> those whose enrolled devices are all in one bar, and that bar
constexpr std::string_view enrolled_bars_sql = R"sql(
SELECT t.tap_id, min(c.bar) FROM tapline.controller_tap t JOIN tapline.controller c ON c.name = t.controller
WHERE t.tap_id::text = ANY($1::text[]) AND c.status NOT IN ('revoked', 'retired')
GROUP BY t.tap_id HAVING count(DISTINCT c.bar) = 1
)sql";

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
    DashboardReader(pg::Session& session, pg::Result calendar)
        : session_(session), calendar_(std::move(calendar)) {
        dashboard_.yesterday = when_of(yesterday());
        dashboard_.today = when_of(today());
    }

    DashboardData read_present(
        const std::string& changes_directory, health::IdleTapFinder& idle_taps
    ) {
        constexpr std::size_t recent_changes = 10;
        static_cast<health::State&>(dashboard_) = health::read_state(session_, idle_taps);
        part("safety", [&] { read_window(); });
        part("kegs", [&] { read_kegs(); });
        part("changes", [&] {
            dashboard_.changes = read_changes(session_, changes_directory, recent_changes);
        });
        return std::move(dashboard_);
    }

    DashboardData read_past() {
        part("yesterday", [&] { read_takings(); });
        part("arrival", [&] { read_hours(); });
        return std::move(dashboard_);
    }

  private:
    [[nodiscard]] std::string_view now() const { return calendar_[0].text(0); }

    [[nodiscard]] std::string_view yesterday() const { return calendar_[0].text(1); }

    [[nodiscard]] std::string_view today() const { return calendar_[0].text(2); }

    [[nodiscard]] std::string_view key_type() const { return calendar_[0].text(3); }

    void part(const char* name, const std::function<void()>& read_it) {
        health::read_part(session_, dashboard_, name, read_it);
    }

    /// Not choose_rules: settling shares what that remembers, and has another role's rights.
    std::string_view section(bar::SqlStatement bar::Rules::*text) {
        if (!rules_) {
            const bar::Situation there = bar::inspect_schema(session_);
            rules_ = bar::readable(there.rules, there.schema);
        }
        return *rules_ == nullptr ? std::string_view() : ((*rules_)->*text).sql;
    }

    bool has_charge_records() {
        if (!has_charge_records_) {
            has_charge_records_ = bar::has_charge_records(session_);
        }
        return *has_charge_records_;
    }

    std::string receipts() { return corrected_receipts_sql(has_charge_records(), key_type()); }

    void read_window() {
        for (const pg::Row row : session_.run(window_sql)) {
            pg::decode_into(
                row, dashboard_.window_from, dashboard_.window_until, dashboard_.window_title
            );
        }
    }

    void read_kegs() {
        const std::string_view on_tap = section(&bar::Rules::on_tap);
        if (on_tap.empty()) {
            return;
        }
        const auto rows = pg::decode_all<KegRow>(bar::query(
            session_,
            **rules_,
            fmt::format(kegs_sql, on_tap, key_type(), receipts()),
            now(),
            max_kegs,
            keg_warning_s
        ));
        dashboard_.kegs_on_tap = rows.empty() ? 0 : rows[0].on_tap;
        dashboard_.empty_kegs = rows.empty() ? 0 : rows[0].empty;
        dashboard_.low_kegs = rows.empty() ? 0 : rows[0].low;
        for (const KegRow& row : rows) {
            dashboard_.kegs.push_back(row.keg);
        }
        localize_last_pours();
        place_idle_kegs(rows);
    }

    /// They were read in the zone of the rules, which may not be the page's.
    void localize_last_pours() {
        pg::ArrayBuilder times_s;
        for (const Keg& keg : dashboard_.kegs) {
            keg.last_pour.known() ? times_s.integer(keg.last_pour.utc_s) : times_s.null();
        }
        auto keg = dashboard_.kegs.begin();
        for (const pg::Row row :
             session_.query("SELECT to_timestamp(unnest($1::bigint[]))", times_s)) {
            (keg++)->last_pour = when_of(row.text(0));
        }
    }

    /// A keg without a pour in the last day gets the bar of the device that is enrolled for its
    /// tap.
    void place_idle_kegs(const std::vector<KegRow>& rows) {
        std::multimap<std::string_view, Keg*> by_tap;
        pg::ArrayBuilder taps;
        for (std::size_t i = 0; i < rows.size(); ++i) {
            if (Keg& keg = dashboard_.kegs[i]; !keg.last_pour.known()) {
                by_tap.emplace(rows[i].tap_id, &keg);
                taps.text(rows[i].tap_id);
            }
        }
        if (taps.empty()) {
            return;
        }
        for (const pg::Row row : session_.query(enrolled_bars_sql, taps)) {
            for (auto [one, end] = by_tap.equal_range(row.text(0)); one != end; ++one) {
                one->second->bar = row.text(1);
            }
        }
    }

    void read_takings() {
        const std::string_view pours = section(&bar::Rules::pours);
        const std::string sql = fmt::format(
            takings_sql,
            pours.empty() ? fmt::format(receipts_as_pours_sql, receipts()) : std::string(pours),
            key_type(),
            receipts(),
            has_charge_records() ? edit_accepted_sql : "false"
        );
        std::map<std::string, Takings> takings;
        const pg::Result by_bar = pours.empty()
                                      ? session_.query(sql, yesterday(), today())
                                      : bar::query(session_, **rules_, sql, yesterday(), today());
        for (const pg::Row row : by_bar) {
            std::string bar;
            Takings sums;
            pg::decode_into(
                row,
                bar,
                sums.drawn_ml,
                sums.charged_ml,
                sums.charged_cents,
                sums.altered,
                sums.corrected
            );
            takings[bar] = sums;
        }
        if (has_charge_records()) {
            for (const pg::Row row : session_.query(written_off_sql, yesterday(), today())) {
                takings[std::string(row.text(0))].written_off_ml = row.integer(1);
            }
        }
        const pg::Result rows =
            session_.query(quarantined_sql, yesterday(), today(), max_quarantined_a_day + 1);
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
            const auto* ml = std::get_if<std::int64_t>(pour.find("volume_ml"));
            if (ml != nullptr && *ml > 0 && *ml <= believable_ml) {
                takings[std::string(row.text(0))].quarantined_ml += *ml;
            }
        }
        dashboard_.takings = std::move(takings);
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
    std::optional<const bar::Rules*> rules_;
    std::optional<bool> has_charge_records_;
    DashboardData dashboard_;
};

}  // namespace

std::string corrected_receipts_sql(bool has_charge_records, std::string_view key_type) {
    return has_charge_records
               ? fmt::format(with_corrections_sql, pours::join_last_correction, key_type)
               : "(SELECT *, false AS is_corrected FROM tapline.receipt)";
}

DashboardData read_dashboard(
    pg::Session& session,
    pg::Session* second,
    const std::string& changes_directory,
    health::IdleTapFinder& idle_taps
) {
    const pg::Result calendar = session.run(calendar_sql);
    DashboardReader of_past(second != nullptr ? *second : session, calendar);
    auto reading =
        std::async(second != nullptr ? std::launch::async : std::launch::deferred, [&of_past] {
            return of_past.read_past();
        });
    DashboardData dashboard =
        DashboardReader(session, calendar).read_present(changes_directory, idle_taps);
    DashboardData past = reading.get();
    dashboard.takings = std::move(past.takings);
    dashboard.hours = std::move(past.hours);
    dashboard.unread.merge(past.unread);
    return dashboard;
}

}  // namespace tapline::page
