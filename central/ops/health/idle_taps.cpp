#include "central/ops/health/idle_taps.hpp"

#include <algorithm>

#include "central/db/pg/array.hpp"
#include "central/ops/health/check_results.hpp"
#include "central/ops/health/columns.hpp"
#include "central/ops/health/read_pours.hpp"

namespace tapline::health {

namespace {

constexpr std::int64_t activity_window_s = 28 * day_s;
/// Fewer pours than this are cheap enough to read again each time.
constexpr std::int64_t min_cached_pours = 2'000;
constexpr std::int64_t idle_cache_s = 300;
/// A receipt becomes visible a little after its settled_at. Reading it twice does no harm.
constexpr std::int64_t commit_delay_s = 300;
/// Keeps each statement short, also in a large chain.
constexpr std::int64_t activity_slice_s = 2 * day_s;

// $1 from, $2 until -> a row for each journal and hour. A pour whose time is unknown counts when it
// arrived, so that a wrong clock can't make a tap look idle.
constexpr std::string_view settled_activity_sql = R"sql(
SELECT journal_id, max(at_s), count(*)
FROM (SELECT journal_id, date_part('epoch', least(corrected_at, settled_at))::bigint AS at_s FROM tapline.receipt
    WHERE settled_at >= to_timestamp($1::bigint) AND settled_at < to_timestamp($2::bigint)) r
GROUP BY journal_id, at_s / 3600
)sql";

// $1 from -> the same. A tap whose pours can't be charged still pours.
constexpr std::string_view quarantined_activity_sql = R"sql(
SELECT journal_id, max(at_s), count(*)
FROM (SELECT journal_id, date_part('epoch', least(corrected_at, created_at))::bigint AS at_s FROM tapline.quarantine
    WHERE created_at >= to_timestamp($1::bigint)) q
GROUP BY journal_id, at_s / 3600
)sql";

struct ActivityRow {
    std::string journal;
    std::int64_t last_pour_s = 0;
    std::int64_t pours = 0;
};

// Central knows that a tap didn't pour only up to its last hello, and only if no pours waited then.
constexpr std::string_view tap_journals_sql = R"sql(
SELECT j.journal_id, c.name, c.bar, CASE WHEN NOT @replaced(j) AND (j.depth = 0
    OR j.max_seq <= (SELECT k.cursor FROM tapline.cursor k WHERE k.journal_id = j.journal_id ORDER BY k.epoch DESC LIMIT 1))
    THEN j.reported_at END
FROM tapline.journal j JOIN tapline.controller c ON c.name = j.controller
)sql";

struct TapJournal {
    std::string id;
    std::string device;
    std::string bar;
    When complete_until;
};

// $1 journals -> for those whose last keg has left its tap since: the tap's latest change of kegs
constexpr std::string_view keg_changes_sql = R"sql(
SELECT DISTINCT ON (j.id) j.id, n.changed_at, n.new_keg_id IS NOT NULL
FROM unnest($1::uuid[]) AS j (id)
CROSS JOIN LATERAL (SELECT keg_id, least(corrected_at, settled_at) AS at FROM tapline.receipt
    WHERE journal_id = j.id ORDER BY epoch DESC, seq DESC LIMIT 1) r
JOIN tapline.tap_keg_history h ON h.old_keg_id = r.keg_id AND h.changed_at >= r.at
JOIN tapline.tap_keg_history n ON n.tap_id = h.tap_id AND n.changed_at >= h.changed_at
ORDER BY j.id, h.changed_at, n.changed_at DESC, n.change_id DESC
)sql";

/// By journal: the first hour in which its tap had a keg again, or INT64_MAX if it has none.
std::map<std::string, std::int64_t> read_tapping_hours(
    pg::Session& session, const std::vector<TapJournal>& journals
) {
    std::map<std::string, std::int64_t> hours;
    if (journals.empty()) {
        return hours;
    }
    const std::string ids = pg::array_literal(journals, &TapJournal::id);
    for (const pg::Row row : session.query(keg_changes_sql, ids)) {
        hours.emplace(
            row.text(0), row.boolean(2) ? when_of(row.text(1)).utc_s / hour_s : INT64_MAX
        );
    }
    return hours;
}

}  // namespace

void IdleTapFinder::add_activity(const pg::Result& rows) {
    for (const ActivityRow& row : pg::decode_all<ActivityRow>(rows)) {
        Activity& activity = by_journal_[row.journal];
        add_hour(activity.hours, row.last_pour_s / hour_s);
        activity.last_pour_s = std::max(activity.last_pour_s, row.last_pour_s);
        pours_read_ += row.pours;
    }
}

void IdleTapFinder::read_activity(pg::Session& session, std::int64_t now_s) {
    const std::int64_t window_start_s = now_s - activity_window_s;
    const std::int64_t start_s = std::max(window_start_s, read_until_s_ - commit_delay_s);
    add_activity(session.query(quarantined_activity_sql, start_s));
    for (std::int64_t from_s = start_s; from_s <= now_s; from_s += activity_slice_s) {
        const std::int64_t until_s = from_s + activity_slice_s;
        add_activity(session.query(settled_activity_sql, from_s, until_s));
        read_until_s_ = std::min(until_s, now_s);
    }
    for (auto& [journal, activity] : by_journal_) {
        PourHours& hours = activity.hours;
        hours.erase(hours.begin(), std::ranges::lower_bound(hours, window_start_s / hour_s));
    }
}

std::map<std::string, When> IdleTapFinder::find(pg::Session& session, std::int64_t now_s) {
    // The reports come first, so that every pour that they count as arrived is read.
    auto journals = pg::decode_all<TapJournal>(session.run(compat::fleet_sql(tap_journals_sql)));
    read_activity(session, now_s);
    std::map<std::string, PourHours> by_bar;
    for (const TapJournal& journal : journals) {
        PourHours& bar_hours = by_bar[journal.bar];
        for (const std::int64_t hour : by_journal_[journal.id].hours) {
            add_hour(bar_hours, hour);
        }
    }
    const auto is_idle = [&](const TapJournal& journal, std::int64_t first_hour) {
        const std::int64_t last_hour = journal.complete_until.utc_s / hour_s;
        return has_stopped(
            by_journal_[journal.id].hours, by_bar[journal.bar], first_hour, last_hour
        );
    };
    std::erase_if(journals, [&](const TapJournal& journal) { return !is_idle(journal, 0); });
    auto tapping_hours = read_tapping_hours(session, journals);
    std::map<std::string, When> idle_since;
    for (const TapJournal& journal : journals) {
        if (is_idle(journal, tapping_hours[journal.id])) {
            idle_since[journal.device] = read_time(session, by_journal_[journal.id].last_pour_s);
        }
    }
    return idle_since;
}

void IdleTapFinder::update(pg::Session& session, When now) {
    const bool clock_went_back = now.utc_s < read_until_s_;
    if (pours_read_ < min_cached_pours || clock_went_back) {
        *this = {};
    }
    if (now.utc_s - found_at_s_ >= idle_cache_s) {
        idle_since_ = find(session, now.utc_s);
        shared_taps_ = read_shared_taps(session);
        found_at_s_ = now.utc_s;
    }
}

void IdleTapFinder::store(pg::Session& session, When now) {
    update(session, now);
    if (pours_read_ < min_cached_pours) {
        return;
    }
    using checks::Verdict;
    std::vector<CheckResult> results{{"", {activity_check, Verdict::ok, ""}}};
    for (const auto& [device, since] : idle_since_) {
        results.push_back({"", {activity_check, Verdict::warn, "", "", device, "idle"}, since});
    }
    for (const auto& [device, other] : shared_taps_) {
        results.push_back({"", {activity_check, Verdict::warn, other, "", device, "shared_tap"}});
    }
    pg::Transaction transaction(session);
    store_results(session, "", results, 3 * idle_cache_s);
    transaction.commit();
}

bool mark_stored_activity(State& state) {
    bool is_stored = false;
    for (const CheckResult& result : state.checks) {
        const checks::Check& check = result.check;
        if (check.id != activity_check || result.expires.utc_s < state.now.utc_s) {
            continue;
        }
        is_stored = true;
        const auto device =
            std::ranges::lower_bound(state.devices, check.subject, {}, &Device::name);
        if (device == state.devices.end() || device->name != check.subject) {
            continue;
        }
        if (check.code == "idle") {
            device->idle_since = result.first_seen;
        } else {
            device->shares_tap_with = check.measured;
        }
    }
    return is_stored;
}

void IdleTapFinder::mark(pg::Session& session, When now, std::vector<Device>& devices) {
    update(session, now);
    for (Device& device : devices) {
        if (const auto found = idle_since_.find(device.name); found != idle_since_.end()) {
            device.idle_since = found->second;
        }
        if (const auto other = shared_taps_.find(device.name); other != shared_taps_.end()) {
            device.shares_tap_with = other->second;
        }
    }
}

}  // namespace tapline::health
