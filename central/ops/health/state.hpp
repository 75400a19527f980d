// The state of central and its fleet, as far as problems depend on it. read.hpp fills it, and
// problems.hpp judges it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "central/db/compat/fleet_terms.hpp"
#include "central/db/settling_rules/history_triggers.hpp"
#include "central/ingest/fleet/silence.hpp"
#include "central/ingest/pours/stored_values.hpp"
#include "central/ingest/rollout/overview.hpp"
#include "central/ops/health/policy.hpp"
#include "central/ops/health/server_state.hpp"
#include "central/ops/health/when.hpp"

namespace tapline::health {

/// What `tapline-agent report` found, in its own words.
struct DeviceFinding {
    std::string check;
    std::string subject;  ///< a journal's path; empty: the machine
    std::string text;
    std::string advice;
    std::string severity;  ///< empty from an older agent
    When since;
};

/// A journal that its device no longer reports, although pours waited in it.
struct ReplacedJournal {
    std::string id;
    std::int64_t waiting = 0;
    When reported;
};

/// A controller, by its last report.
struct Device {
    std::string name;
    std::string bar;  ///< empty: nobody has said
    std::string status;
    When heard;                ///< by a hello or by pours
    std::int64_t waiting = 0;  ///< pours on the device
    std::optional<std::int64_t> free_bytes;
    When stuck_since;       ///< it reports waiting pours, and none has arrived since then
    When certificate_ends;  ///< only if it should have been renewed by now
    When pending_since;     ///< of a certificate that waits for approval
    std::string fork;       ///< a state of fleet::ListedFork; empty: none
    When fork_since;
    std::vector<DeviceFinding> findings;  ///< the gravest first
    /// The device's clock minus central's. It is 0 unless the clock is wrong.
    std::int64_t clock_offset_s = 0;
    /// Somebody has marked the wrong clock as seen, or the device is known to lack a time server.
    bool clock_accepted = false;
    std::int64_t heartbeat_s = fleet::default_heartbeat_s;  ///< longer on a metered link
    When idle_since;               ///< its last pour, if it has stopped beside its neighbours
    std::string shares_tap_with;   ///< another device that pours from the same tap
    bool shares_identity = false;  ///< several machines report under its name
    bool lacks_root = false;       ///< it doesn't trust the newest CA yet
    bool has_old_issuer = false;   ///< its certificate is from an older CA
    bool lacks_address = false;    ///< it doesn't use the address that central announces
    std::int64_t unsent = 0;       ///< the reported pours of all its journals that haven't arrived
    std::int64_t journals = 0;     ///< those that it reports
    std::vector<ReplacedJournal> replaced_journals;
    When status_changed;
    When closed_since;  ///< of its bar; unknown once that has been open for a few minutes
    When examined;      ///< when it last sent its findings
    bool has_fresh_findings = false;  ///< and they cover every check
    bool findings_overdue = false;    ///< it has been online for hours without sending them

    [[nodiscard]] bool is_in_service() const { return compat::is_in_service(status); }

    [[nodiscard]] bool is_online(When now) const {
        return heard.known() && now.utc_s - heard.utc_s <= compat::silent_after_s(heartbeat_s);
    }

    /// It was still online at closing time, and has nothing left to send.
    [[nodiscard]] bool is_off_until_opening(When now) const {
        return closed_since.known() && is_online(closed_since) && !is_online(now) && unsent == 0;
    }
};

struct RolloutStatus {
    rollout::Overview overview;
    When paused_since;
    /// Journal revisions that devices have, and whose publication a restore may have lost.
    std::set<std::string> lost_revisions{};
};

struct QuarantineKind {
    std::string code;
    std::int64_t pours = 0;
    When since;
    std::int64_t newest_id = 0;
};

struct UnseenFlag {
    std::string name;
    std::int64_t pours = 0;
    When since;
};

/// Times are shown without seconds, so the end of a period must be rounded up.
[[nodiscard]] inline When next_minute(When when) {
    return {when.utc_s + 60, when.offset_s};
}

struct UnseenGap {
    std::int64_t id = 0;
    When from;
    When until;
};

/// A period in which the backend or staff booked pours, because central didn't acknowledge them.
struct Outage {
    When from;
    std::int64_t length_s = 0;
    std::int64_t pours = 0;
    std::int64_t differing_pours = 0;
};

struct OffsiteCopy {
    When required_since;        ///< unknown if no central has a copy command
    std::string error;          ///< of the last attempt
    When newest;                ///< when the newest copied backup was begun
    bool is_unchecked = false;  ///< its command has only exited with 0
};

struct Unread {
    std::string error;
    std::string code = "unread";  ///< in the catalogue, by the error's cause
};

struct State {
    When now;
    Policy policy;  ///< of the caller
    /// The error of each part that couldn't be read. Such a part must not look healthy.
    std::map<std::string, Unread> unread;
    std::string no_rules;         ///< why no settling rules fit
    std::vector<Device> devices;  ///< sorted by name
    bool only_records = false;    ///< the bar charges nobody
    std::vector<bar::HistoryLapse> stopped_histories;
    std::vector<pours::ValueProblem> value_problems;
    std::vector<QuarantineKind> quarantine;
    std::vector<UnseenFlag> flags;
    std::vector<UnseenGap> gaps;
    /// The device and id of each journal that was replaced without having reported since a gap.
    std::vector<std::pair<std::string, std::string>> journals_in_gap;
    std::string failed_decision;  ///< why the first that a restore has lost can't be repeated
    std::vector<Outage> outages;
    When backup;  ///< when the newest verified one was begun, of those not known to be lost
    std::vector<VerifiedBackup> backups;  ///< the newest first
    OffsiteCopy offsite;
    When hold_since;
    When hold_until;
    std::string hold_reason;
    std::optional<RolloutStatus> rollout;  ///< absent in a fleet without user revisions
    When server_certificate_ends;          ///< of the caller, who sets it if it can
    DatabaseServer database;
    Replication replication;
    std::vector<Central> centrals;
    std::vector<std::string> stale_roles;  ///< of central or the page, that lack rights
    AlertDelivery alerts;
    std::vector<CheckResult> checks;
    std::vector<std::string> disabled_settings;  ///< of PostgreSQL, that should be on
    std::vector<OpenTransaction> open_transactions;
    std::set<std::string> rule_tables;  ///< that settling uses; empty if that isn't known
    std::vector<TableLock> table_locks;
};

}  // namespace tapline::health
