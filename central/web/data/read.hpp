// Reads what the pages show. Blocking. The session's TimeZone is the bar's. No transaction spans
// two statements, so that the page holds no lock for long.
#pragma once

#include "central/db/pg/session.hpp"
#include "central/db/settling_rules/rules.hpp"
#include "central/ops/health/read.hpp"
#include "central/web/data/facts.hpp"

namespace tapline::page {

using health::in_zone;
using health::read_now;

inline constexpr std::int64_t max_kegs = 200;
inline constexpr std::int64_t max_tap_volumes = 2'000;
inline constexpr std::int64_t max_quarantined_a_day = 20'000;

/// Returns a subquery like tapline.receipt, with each pour's last correction applied. It adds the
/// columns is_corrected, sold_ml and sold_amount. `key_type` is that of keg_id.
[[nodiscard]] std::string corrected_receipts_sql(std::string_view key_type);

/// What the parts of one reading share.
struct Source {
    pg::Session& session;
    const bar::Rules* rules = nullptr;  ///< null if none fit
    std::string key_type;
    std::string now;

    [[nodiscard]] std::string receipts_sql() const { return corrected_receipts_sql(key_type); }
};

/// Fills the kegs and their counts, if the rules have the section `on tap`.
void read_kegs(const Source& source, DashboardData& dashboard);

/// Fills `tap_volumes` with the last seven days, up to max_tap_volumes rows.
void read_tap_volumes(const Source& source, DashboardData& dashboard);

/// Fills `today` and yesterday's `takings`, by each bar's own day.
void read_two_days(const Source& source, DashboardData& dashboard);

/// Fills Today::behind. It is apart from read_dashboard(), because `status` doesn't show it.
void read_devices_behind(pg::Session& session, DashboardData& dashboard);

/// All but `keeps`, `versions` and the server's certificate. A part that fails is named in
/// DashboardData::unread; only a lost connection throws. `second`, unless it is null, reads
/// the takings and the hours on another thread meanwhile; in a large chain they are half of
/// the work.
[[nodiscard]] DashboardData read_dashboard(
    pg::Session& session,
    pg::Session* second,
    const std::string& changes_directory,
    health::IdleTapFinder& idle_taps
);

/// Fills only what read_kegs() does.
[[nodiscard]] DashboardData read_kegs_on_tap(pg::Session& session);

/// False where the rules only record pours. Only a lost connection throws.
[[nodiscard]] bool shows_money(pg::Session& session);

/// As `hold status` has them. It reads 500 receipts of each, so ask only for what is shown.
[[nodiscard]] KeepTimes read_keep_times(
    pg::Session& session, const std::vector<std::string>& names
);

[[nodiscard]] DeviceVersions read_versions(
    pg::Session& session, const std::vector<std::string>& names
);

/// Error{usage, "not_found"}.
[[nodiscard]] DeviceDetails read_device(
    pg::Session& session, const std::string& name, health::IdleTapFinder& idle_taps
);

/// Waiting pours, the oldest first; one more than rows_per_page if there are more. Empty code: all.
[[nodiscard]] std::vector<PourLine> read_waiting(
    pg::Session& session, const std::string& code, std::int64_t after_id
);

/// Of those among these ids in quarantine that a decision has charged.
[[nodiscard]] Charges read_charges(pg::Session& session, const std::vector<std::int64_t>& ids);

/// Card, tap and volume of a row as it came.
[[nodiscard]] PourLine line_of(const std::string& raw);

}  // namespace tapline::page
