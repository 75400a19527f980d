// What the pages show, as it was read. read.hpp fills these, alerts.hpp judges them, and the views
// print them.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "central/ingest/fleet/shared_taps.hpp"
#include "central/ops/health/state.hpp"
#include "central/ops/plan/lock_warnings.hpp"
#include "central/web/data/kegs.hpp"

namespace tapline::page {

using health::day_s;
using health::Device;
using health::hour_s;
using health::QuarantineKind;
using health::RolloutStatus;
using health::When;
using health::when_of;

/// Of every list that has a link to its next part.
inline constexpr std::size_t rows_per_page = 50;

/// For how many seconds a device can keep pours, by its name.
using KeepTimes = std::map<std::string, std::int64_t>;

/// A pour as its receipt or its raw row has it.
struct PourLine {
    std::int64_t id = 0;  ///< the seq of a receipt, or the id in quarantine
    When poured;
    When arrived;
    std::string device;
    std::string card;
    std::string tap;
    std::string volume_ml;  ///< in quarantine it may be anything
    std::int64_t cents = 0;
    std::string code;
    std::string receipt;  ///< the id of its own page; empty if it has none
};

/// What a pour from quarantine has cost whom, by its receipt.
struct Charge {
    std::string guest;  ///< the key in the bar's table
    std::string card;   ///< as the tap wrote it; a receipt names no card
    std::int64_t volume_ml = 0;
    std::int64_t cents = 0;
    std::string receipt;  ///< the id of its own page
};

/// By the id in quarantine.
using Charges = std::map<std::int64_t, Charge>;

struct JournalLine {
    std::string id;
    std::string revision;
    When reported;
};

struct DeviceDetails {
    Device device;
    bool held = false;
    std::string agent_version;
    std::string taps;  ///< "3, 4"; empty: every tap
    When certificate_until;
    When examined;
    std::int64_t quarantined = 0;
    KeepTimes keeps;
    std::vector<JournalLine> journals;
    std::vector<PourLine> pours;
    std::vector<fleet::SharedTap> shared_taps;
    std::optional<RolloutStatus> rollout;
    std::vector<std::string> bars;  ///< to which it can be moved
};

struct Versions {
    std::string agent;
    std::string journal;  ///< the built-in revisions of its current journals
    std::string taps{};   ///< of their last pours
};

/// By the device's name.
using DeviceVersions = std::map<std::string, Versions>;

/// Today's charged pours of one bar, as `takings` counts them.
struct Today {
    std::int64_t volume_ml = 0;
    std::int64_t cents = 0;
    std::string previous_day{};
    std::set<std::string> behind{};  ///< devices that may still hold pours of that day
};

/// Yesterday's pours of the taps of one bar.
struct Takings {
    std::int64_t drawn_ml = 0;    ///< by the receipts and their corrections
    std::int64_t charged_ml = 0;  ///< by the bar's own rows of these pours
    std::int64_t charged_cents = 0;
    std::int64_t quarantined_ml = 0;  ///< waiting, not dismissed
    std::int64_t altered = 0;         ///< pours whose row is gone or differs from its receipt
    std::int64_t corrected = 0;       ///< pours that were voided or amended
    std::int64_t written_off_ml = 0;
    std::string day{};  ///< the date of the bar's yesterday

    [[nodiscard]] std::int64_t poured_ml() const { return drawn_ml + quarantined_ml; }

    [[nodiscard]] std::int64_t difference_ml() const { return poured_ml() - charged_ml; }
};

/// Within a minute, within an hour, later, and with a time that isn't known.
inline constexpr std::array<const char*, 4> delays{"prompt", "late", "later", "unknown"};

struct Hour {
    When start;
    std::array<std::int64_t, delays.size()> pours{};
};

struct ChangeSummary {
    std::string id;
    std::string title;
    std::string state;  ///< a change::State, or "cut", "recovering" or "broken"
    std::string at;     ///< of its last event, ISO 8601
    std::string window_from;
    std::string window_until;
    bool here = false;  ///< its files are on this machine
    /// When it was planned. Each directory counts from c0001, so the id alone may name two changes.
    std::string origin{};
    bool id_is_taken = false;  ///< by a change of another directory
    bool rehearsal_failed = false;

    /// Its name in addresses.
    [[nodiscard]] std::string key() const { return id_is_taken ? id + "@" + origin : id; }
};

struct ChangeDetails {
    std::string digest;
    std::string way_back;  ///< "downgrade", "restore" or "unknown"
    std::string failure;
    std::string next;
    std::string review;
    change::LockWarnings locks;
    std::string sql;
    std::string report;  ///< Markdown
    bool clipped = false;
    std::map<std::string, std::string> people;     ///< by role; empty: it is missing
    std::vector<std::vector<std::string>> events;  ///< time, kind, who
    std::string rejection;                         ///< the reviewer's comment
};

/// What one tap has poured on one day of its bar.
struct TapVolume {
    std::string day;
    std::string bar;
    std::int64_t tap_id = 0;
    std::int64_t pours = 0;
    std::int64_t volume_ml = 0;
    bool is_today = false;
};

struct DashboardData : health::State {
    bool charges = true;                 ///< false: the rules only record pours
    std::vector<TapVolume> tap_volumes;  ///< read only then; the newest day first
    When yesterday;                      ///< its midnight in the page's zone
    std::map<std::string, Today> today;  ///< of every bar
    // These two are read only for the devices that a page lists.
    KeepTimes keeps;
    DeviceVersions versions;
    std::optional<std::int64_t> kegs_on_tap;  ///< nullopt: the rules don't tell
    std::vector<Keg> kegs;                    ///< those that are empty soonest
    bool keeps_kegs = false;                  ///< instead of a program of the bar
    std::int64_t empty_kegs = 0;              ///< of all kegs on tap, also those not listed
    std::int64_t low_kegs = 0;                ///< the same for those that are low
    std::map<std::string, Takings> takings;   ///< by bar
    std::vector<Hour> hours;
    When window_from;
    When window_until;
    std::string window_title;
    std::vector<ChangeSummary> changes;  ///< the newest first
};

}  // namespace tapline::page
