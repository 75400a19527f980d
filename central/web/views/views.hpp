// Each page, from what was read. Pure.
#pragma once

#include "central/ingest/actions/device_actions.hpp"
#include "central/ingest/settle/quarantine/lost_entries.hpp"
#include "central/ingest/settle/quarantine/quarantine.hpp"
#include "central/web/views/labels.hpp"
#include "central/web/views/view.hpp"
#include "common/error.hpp"

namespace tapline::page {

/// One form decides on at most so many pours, so that its answer comes in time.
inline constexpr std::int64_t max_decided_at_once = 500;
inline constexpr std::int64_t token_minutes = 60;

// view_problems.cpp
/// `counts` is Findings::counts. The last line of each kind says how many were left out.
[[nodiscard]] Html alert_list(
    const View& view,
    const std::vector<Problem>& alerts,
    const std::map<std::string, std::int64_t>& counts = {}
);
/// Counts the problems by severity, and shows the gravest until the reader asks for all.
[[nodiscard]] Html unchecked_text(const View& view, const std::vector<std::string>& ids);
[[nodiscard]] Html accepted_text(const View& view, const std::vector<std::string>& codes);
[[nodiscard]] Html problem_summary(const View& view, const Findings& findings);

// view_headlines.cpp
/// Devices online, pours waiting, and today's volume and takings.
[[nodiscard]] Html headline_figures(
    const View& view, const DashboardData& dashboard, const Findings& findings
);
/// Devices online and the takings of two days, for the first bars.
[[nodiscard]] Html bar_figures(
    const View& view, const DashboardData& dashboard, const Findings& findings
);

// view_dashboard.cpp
[[nodiscard]] Page dashboard_page(
    const View& view, const DashboardData& dashboard, const Findings& findings
);
[[nodiscard]] Page bars_page(
    const View& view, const DashboardData& dashboard, const Findings& findings
);

// view_kegs.cpp
/// The few kegs that will be empty first.
[[nodiscard]] Html keg_summary(const View& view, const DashboardData& dashboard);
[[nodiscard]] Page kegs_page(const View& view, const DashboardData& dashboard);

// view_devices.cpp
[[nodiscard]] Html shared_tap_warnings(const View& view, const std::vector<fleet::SharedTap>& taps);
/// The needs of one device, for a cell of a table.
[[nodiscard]] Html troubles_in_short(const View& view, const std::vector<Problem>& alerts);
/// Those that the fields `bar`, `need` and `find` of the query select; the most urgent first.
[[nodiscard]] std::vector<const Device*> selected_devices(
    const View& view, const DashboardData& dashboard
);
[[nodiscard]] Page devices_page(
    const View& view,
    const DashboardData& dashboard,
    const Findings& findings,
    const std::vector<const Device*>& devices,
    const KeepTimes& keeps
);
[[nodiscard]] Page device_page(const View& view, const DeviceDetails& details);
[[nodiscard]] Page enrol_page(const View& view, const Html& bar_field = {});

[[nodiscard]] Page token_page(
    const View& view, const std::string& name, const actions::DeviceToken& made
);

// view_rollout.cpp
/// Counts the devices at each revision, and says why the others aren't at the target.
[[nodiscard]] Html rollout_summary(const View& view, const rollout::Overview& overview);
/// Returns one entry of a <dl> for each journal of the device.
[[nodiscard]] Html device_revision_facts(
    const View& view, const rollout::Overview& overview, const std::string& device
);
/// Lists the journals that the fields `reason` and `revision` of the query select.
[[nodiscard]] Page rollout_page(const View& view, const DashboardData& dashboard);

// view_quarantine.cpp
[[nodiscard]] Page quarantine_page(
    const View& view,
    const std::vector<QuarantineKind>& kinds,
    const std::vector<PourLine>& pours,
    const Labels& labels,
    bool production
);

struct PourStory {
    settle::QuarantineItem item;
    PourLine line;
    std::vector<settle::PastDecision> decisions;
    Charges charges;  ///< empty unless it was charged
    std::vector<settle::Candidate> candidates{};
    std::vector<fleet::SharedTap>
        shared_taps{};  ///< the devices that have a tap which isn't its own
    Labels labels{};
    std::vector<settle::LostEntry> lost{};      ///< its guest and keg, if a gap has lost them
    std::vector<std::int64_t> amounts_cents{};  ///< what it may cost, ascending
};

[[nodiscard]] Page pour_page(const View& view, const PourStory& story, bool production);
/// For a preview in which the pours would go on waiting with this code.
[[nodiscard]] Html resolve_again_form(
    View view, const Fields& typed, const std::string& code, const Labels& labels
);
/// next: the form that confirms, or that goes on behind pours of which none can be charged.
[[nodiscard]] Page preview_page(
    const View& view,
    const std::vector<settle::Preview>& previews,
    const Labels& labels,
    const Html& next
);
/// charges: with the cards that paid. more: what is to be said about pours that weren't tried.
[[nodiscard]] Page decided_page(
    const View& view,
    const std::vector<settle::MoveResult>& results,
    const Charges& charges,
    const Labels& labels,
    const Html& more
);

// view_changes.cpp
[[nodiscard]] Page changes_page(const View& view, const std::vector<ChangeSummary>& changes);
[[nodiscard]] Page change_page(
    const View& view, const ChangeSummary& summary, const ChangeDetails& details
);

// view_people.cpp
/// problem: why it is shown again; may be empty.
[[nodiscard]] Page login_page(const View& view, const std::string& next, const Html& problem);
[[nodiscard]] Html error_text(const View& view, const Error& error);

}  // namespace tapline::page
