#include "central/web/alerts.hpp"

#include <algorithm>
#include <cstdlib>

#include "central/ingest/hold/owner.hpp"
#include "central/web/web.hpp"
#include "common/system/shell.hpp"

namespace tapline::page {

namespace {

constexpr std::int64_t silent_after_s = 180;  // as `fleet` has it: three of the longest heartbeats
constexpr std::int64_t certificate_warning_s = 30 * day_s;
/// A daily backup is a day old, and a little more, just before the next one is verified.
constexpr std::int64_t backup_grace_s = 2 * hour_s;

bool is_in_service(const Device& device) {
    return device.status != "revoked" && device.status != "retired";
}

void add_beer_alerts(const DashboardData& dashboard, std::vector<Alert>& alerts) {
    for (const QuarantineKind& kind : dashboard.quarantine) {
        alerts.push_back(
            {"quarantine",
             kind.since,
             std::to_string(kind.pours),
             "/quarantine?code=" + url_encoded(kind.code),
             "",
             kind.code}
        );
    }
    for (const Keg& keg : dashboard.kegs) {
        if (keg.left_ml <= 0) {
            alerts.push_back({"keg_empty", keg.last_pour, keg.tap, "/kegs", "", keg.beer, keg.bar});
        } else if (keg.lasts_s().value_or(keg_warning_s) < keg_warning_s) {
            alerts.push_back({"keg_low", {}, keg.tap, "/kegs", "", keg.beer, keg.bar});
        }
    }
    for (const auto& [name, takings] : dashboard.takings) {
        if (takings.altered > 0) {
            const std::string command = "tapline-central reconcile";
            alerts.push_back({"altered", {}, std::to_string(takings.altered), "", command, "", name}
            );
        }
    }
}

void add_unseen_alerts(const DashboardData& dashboard, std::vector<Alert>& alerts) {
    for (const UnseenGap& gap : dashboard.gaps) {
        const std::string link = "/gap?id=" + std::to_string(gap.id);
        alerts.push_back(
            {"gap", gap.from, gap.from.local(), link, "", next_minute(gap.until).local()}
        );
    }
    for (const UnseenFlag& flag : dashboard.flags) {
        const std::string link = "/pours?show=unseen&flag=" + url_encoded(flag.name);
        alerts.push_back({"flagged", flag.since, std::to_string(flag.pours), link, "", flag.name});
    }
}

void add_central_alerts(
    const DashboardData& dashboard, std::int64_t backup_age_h, std::vector<Alert>& alerts
) {
    for (const auto& [part, error] : dashboard.unread) {
        alerts.push_back({"unread", {}, part, "", "tapline-central serve --check", error});
    }
    if (!dashboard.no_rules.empty()) {
        alerts.push_back({"no_rules", {}, dashboard.no_rules, "", "tapline-central rules list"});
    }
    if (dashboard.hold_since.known()) {
        const char* command = hold::decode_reason(dashboard.hold_reason).owner.change_id
                                  ? "tapline-central change status"
                                  : "tapline-central hold close";
        alerts.push_back({"hold", dashboard.hold_since, dashboard.hold_reason, "", command});
    }
    if (dashboard.now.utc_s - dashboard.backup.utc_s > backup_age_h * hour_s + backup_grace_s &&
        !dashboard.unread.contains("safety")) {
        alerts.push_back({"backup", dashboard.backup, "", "", "tapline-central backup take"});
    }
    const When& ends = dashboard.server_certificate_ends;
    if (ends.known() && ends.utc_s - dashboard.now.utc_s < certificate_warning_s) {
        alerts.push_back({"server_certificate", {}, ends.day(), "", "tapline-central tls renew"});
    }
    for (const ChangeSummary& change : dashboard.changes) {
        Alert alert{
            "change_" + change.state,
            when_of(change.at),
            change.id,
            "/change?id=" + url_encoded(change.key()),
            "",
            change.title};
        if (change.state == "failed" || change.state == "cut") {
            alert.command = "tapline-central change status " + in_shell_quotes(change.id);
        } else if (change.state == "broken") {
            alert.command = "tapline-central audit verify";
        } else if (change.state != "rehearsed") {
            continue;
        }
        alerts.push_back(std::move(alert));
    }
}

void keep_oldest(std::vector<Alert> all, Findings& findings) {
    std::ranges::stable_sort(all, {}, [](const Alert& alert) {
        return std::pair(alert.since.known() ? alert.since.utc_s : INT64_MAX, alert.margin);
    });
    std::map<std::string, std::size_t> last_shown;
    for (Alert& alert : all) {
        if (++findings.counts[alert.kind] > static_cast<std::int64_t>(max_alerts_per_kind)) {
            ++findings.alerts[last_shown[alert.kind]].more;
        } else {
            last_shown[alert.kind] = findings.alerts.size();
            findings.alerts.push_back(std::move(alert));
        }
    }
}

/// Only the first kegs of a large chain are read, but all are counted.
void count_unlisted(const std::string& kind, std::int64_t all, Findings& findings) {
    const auto listed = findings.counts.find(kind);
    const std::int64_t unlisted = all - (listed == findings.counts.end() ? 0 : listed->second);
    if (unlisted <= 0) {
        return;
    }
    findings.counts[kind] = all;
    auto& alerts = findings.alerts;
    const auto last = std::ranges::find(alerts.rbegin(), alerts.rend(), kind, &Alert::kind);
    if (last != alerts.rend()) {
        last->more += unlisted;
    }
}

}  // namespace

std::string free_space_level(std::int64_t free_bytes) {
    const std::int64_t mib = free_bytes >> 20;
    return mib < 16 ? "alarm" : mib < 64 ? "scarce" : mib < 256 ? "low" : "ample";
}

Urgency urgency_of(const Alert& alert) {
    return {
        std::ranges::find(device_alert_kinds, alert.kind) - device_alert_kinds.begin(),
        alert.since.known() ? alert.since.utc_s : INT64_MAX,
        alert.margin};
}

std::vector<Alert> alerts_of(const Device& device, When now, bool held) {
    std::vector<Alert> alerts;
    if (!is_in_service(device)) {
        return alerts;
    }
    const auto add = [&](const std::string& kind,
                         When since,
                         const std::string& command,
                         const std::string& detail = "") {
        alerts.push_back(
            {kind,
             since,
             device.name,
             "/device?name=" + url_encoded(device.name),
             command,
             detail,
             device.bar}
        );
    };
    // A device that central turns away looks silent or stuck, too; only the cause is named.
    if (device.pending_since.known()) {
        add("pending",
            device.pending_since,
            "tapline-central controllers approve " + in_shell_quotes(device.name));
    } else if (!device.fork.empty()) {
        add("fork", device.fork_since, "tapline-central controllers forks");
    } else if (!device.heard.known() && device.status == "enrolled") {
        add("unheard", {}, "tapline-agent doctor");
    } else if (device.heard.known() && now.utc_s - device.heard.utc_s > silent_after_s) {
        add("silent", device.heard, "tapline-agent doctor");
    } else if (device.stuck_since.known() && !held) {
        add("stuck", device.stuck_since, "tapline-agent status", std::to_string(device.waiting));
    }
    for (const DeviceFinding& finding : device.findings) {
        add("finding", finding.since, "", finding.text);
        alerts.back().advice = finding.advice;
    }
    if (device.free_bytes > 0 && free_space_level(device.free_bytes) != "ample") {
        add("room", {}, "tapline-agent doctor", std::to_string(device.free_bytes >> 20));
        alerts.back().margin = device.free_bytes;
    }
    if (device.certificate_ends.known()) {
        add("certificate", {}, "tapline-agent doctor", device.certificate_ends.day());
        alerts.back().margin = device.certificate_ends.utc_s;
    }
    if (device.clock_offset_s != 0 && !device.clock_accepted) {
        add("clock", {}, "timedatectl");
        alerts.back().margin = -std::abs(device.clock_offset_s);
    }
    return alerts;
}

std::optional<Alert> rollout_alert(const std::optional<RolloutStatus>& status) {
    if (!status || !status->overview.pause) {
        return std::nullopt;
    }
    const rollout::Pause& pause = *status->overview.pause;
    const bool failed = !pause.failed_device.empty();
    // `rollout rollback` goes one revision below the newest target, which helps only if that
    // failed.
    const rollout::Rollout& newest = status->overview.plan.rollouts.front();
    const bool offer_rollback = failed && newest.pause && !newest.is_rollback;
    return Alert{
        failed ? "rollout_failed" : "rollout_paused",
        status->paused_since,
        failed ? pause.failed_device : pause.by,
        failed ? "/device?name=" + url_encoded(pause.failed_device) : "/rollout",
        offer_rollback ? "tapline-central rollout rollback" : "",
        pause.reason};
}

Findings evaluate(const DashboardData& dashboard, std::int64_t backup_age_h) {
    std::vector<Alert> all;
    add_central_alerts(dashboard, backup_age_h, all);
    std::map<std::string, BarState> bars;
    std::vector<std::pair<Urgency, std::size_t>> troubled;
    for (std::size_t i = 0; i < dashboard.devices.size(); ++i) {
        const Device& device = dashboard.devices[i];
        if (!is_in_service(device)) {
            continue;
        }
        BarState& state = bars[device.bar];
        ++state.devices;
        const When& complete = device.stuck_since.known() ? device.stuck_since : device.heard;
        state.behind += complete.known() && complete.utc_s < dashboard.today.utc_s ? 1 : 0;
        const auto alerts = alerts_of(device, dashboard.now, dashboard.hold_since.known());
        if (!alerts.empty()) {
            troubled.emplace_back(urgency_of(alerts.front()), i);
            all.insert(all.end(), alerts.begin(), alerts.end());
        }
    }
    std::ranges::sort(troubled);
    for (const auto& [urgency, place] : troubled) {
        bars[dashboard.devices[place].bar].troubled.push_back(place);
    }
    for (std::size_t i = 0; i < dashboard.kegs.size(); ++i) {
        // An idle keg whose bar is unknown doesn't belong to the devices without a bar.
        const Keg& keg = dashboard.kegs[i];
        const bool placed = keg.last_pour.known() || !keg.bar.empty();
        if (keg.left_ml <= 0 && placed && bars.contains(keg.bar)) {
            bars[keg.bar].empty_kegs.push_back(i);
        }
    }
    if (const auto stopped = rollout_alert(dashboard.rollout)) {
        all.push_back(*stopped);
    }
    add_unseen_alerts(dashboard, all);
    add_beer_alerts(dashboard, all);
    Findings findings;
    keep_oldest(std::move(all), findings);
    count_unlisted("keg_empty", dashboard.empty_kegs, findings);
    count_unlisted("keg_low", dashboard.low_kegs, findings);
    for (auto& [name, state] : bars) {
        state.name = name;
        findings.bars.push_back(std::move(state));
    }
    std::ranges::stable_sort(findings.bars, std::greater(), &BarState::troubles);
    return findings;
}

}  // namespace tapline::page
