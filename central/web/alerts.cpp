#include "central/web/alerts.hpp"

#include <algorithm>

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

void add_beer_needs(const Morning& morning, std::vector<Need>& needs) {
    for (const QuarantineKind& kind : morning.quarantine) {
        needs.push_back(
            {"quarantine",
             kind.since,
             std::to_string(kind.pours),
             "/quarantine?code=" + url_encoded(kind.code),
             "",
             kind.code}
        );
    }
    for (const Keg& keg : morning.kegs) {
        if (keg.left_ml <= 0) {
            needs.push_back({"keg_empty", keg.last_pour, keg.tap, "/kegs", "", keg.beer, keg.bar});
        } else if (keg.lasts_s().value_or(keg_warning_s) < keg_warning_s) {
            needs.push_back({"keg_low", {}, keg.tap, "/kegs", "", keg.beer, keg.bar});
        }
    }
    for (const auto& [name, takings] : morning.takings) {
        if (takings.altered > 0) {
            const std::string command = "tapline-central reconcile";
            needs.push_back({"altered", {}, std::to_string(takings.altered), "", command, "", name}
            );
        }
    }
}

void add_central_needs(
    const Morning& morning, std::int64_t backup_age_h, std::vector<Need>& needs
) {
    for (const auto& [part, error] : morning.unread) {
        needs.push_back({"unread", {}, part, "", "tapline-central serve --check", error});
    }
    if (!morning.no_rules.empty()) {
        needs.push_back({"no_rules", {}, morning.no_rules, "", "tapline-central rules list"});
    }
    if (morning.hold_since.known()) {
        needs.push_back(
            {"hold", morning.hold_since, morning.hold_reason, "", "tapline-central hold close"}
        );
    }
    if (morning.now.utc_s - morning.backup.utc_s > backup_age_h * hour_s + backup_grace_s &&
        !morning.unread.contains("safety")) {
        needs.push_back({"backup", morning.backup, "", "", "tapline-central backup take"});
    }
    const When& ends = morning.server_certificate_ends;
    if (ends.known() && ends.utc_s - morning.now.utc_s < certificate_warning_s) {
        needs.push_back({"server_certificate", {}, ends.day(), "", "tapline-central tls renew"});
    }
    for (const ChangeSummary& change : morning.changes) {
        Need need{
            "change_" + change.state,
            when_of(change.at),
            change.id,
            "/change?id=" + url_encoded(change.key()),
            "",
            change.title};
        if (change.state == "failed" || change.state == "cut") {
            need.command = "tapline-central change status " + in_shell_quotes(change.id);
        } else if (change.state == "broken") {
            need.command = "tapline-central audit verify";
        } else if (change.state != "rehearsed") {
            continue;
        }
        needs.push_back(std::move(need));
    }
}

void keep_oldest(std::vector<Need> all, Findings& findings) {
    std::ranges::stable_sort(all, {}, [](const Need& need) {
        return std::pair(need.since.known() ? need.since.utc_s : INT64_MAX, need.margin);
    });
    std::map<std::string, std::size_t> last_shown;
    for (Need& need : all) {
        if (++findings.counts[need.kind] > static_cast<std::int64_t>(max_needs_per_kind)) {
            ++findings.needs[last_shown[need.kind]].more;
        } else {
            last_shown[need.kind] = findings.needs.size();
            findings.needs.push_back(std::move(need));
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
    auto& needs = findings.needs;
    const auto last = std::ranges::find(needs.rbegin(), needs.rend(), kind, &Need::kind);
    if (last != needs.rend()) {
        last->more += unlisted;
    }
}

}  // namespace

std::string room_of(std::int64_t free_bytes) {
    const std::int64_t mib = free_bytes >> 20;
    return mib < 16 ? "alarm" : mib < 64 ? "scarce" : mib < 256 ? "low" : "ample";
}

Urgency urgency_of(const Need& need) {
    return {
        std::ranges::find(device_need_kinds, need.kind) - device_need_kinds.begin(),
        need.since.known() ? need.since.utc_s : INT64_MAX,
        need.margin};
}

std::vector<Need> needs_of(const Device& device, When now, bool held) {
    std::vector<Need> needs;
    if (!is_in_service(device)) {
        return needs;
    }
    const auto add = [&](const std::string& kind,
                         When since,
                         const std::string& command,
                         const std::string& detail = "") {
        needs.push_back(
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
        needs.back().advice = finding.advice;
    }
    if (device.free_bytes > 0 && room_of(device.free_bytes) != "ample") {
        add("room", {}, "tapline-agent doctor", std::to_string(device.free_bytes >> 20));
        needs.back().margin = device.free_bytes;
    }
    if (device.certificate_ends.known()) {
        add("certificate", {}, "tapline-agent doctor", device.certificate_ends.day());
        needs.back().margin = device.certificate_ends.utc_s;
    }
    return needs;
}

Findings judge(const Morning& morning, std::int64_t backup_age_h) {
    std::vector<Need> all;
    add_central_needs(morning, backup_age_h, all);
    std::map<std::string, BarState> bars;
    std::vector<std::pair<Urgency, std::size_t>> troubled;
    for (std::size_t i = 0; i < morning.devices.size(); ++i) {
        const Device& device = morning.devices[i];
        if (!is_in_service(device)) {
            continue;
        }
        BarState& state = bars[device.bar];
        ++state.devices;
        const When& complete = device.stuck_since.known() ? device.stuck_since : device.heard;
        state.behind += complete.known() && complete.utc_s < morning.today.utc_s ? 1 : 0;
        const auto needs = needs_of(device, morning.now, morning.hold_since.known());
        if (!needs.empty()) {
            troubled.emplace_back(urgency_of(needs.front()), i);
            all.insert(all.end(), needs.begin(), needs.end());
        }
    }
    std::ranges::sort(troubled);
    for (const auto& [urgency, place] : troubled) {
        bars[morning.devices[place].bar].troubled.push_back(place);
    }
    for (std::size_t i = 0; i < morning.kegs.size(); ++i) {
        // An idle keg whose bar is unknown doesn't belong to the devices without a bar.
        const Keg& keg = morning.kegs[i];
        const bool placed = keg.last_pour.known() || !keg.bar.empty();
        if (keg.left_ml <= 0 && placed && bars.contains(keg.bar)) {
            bars[keg.bar].empty_kegs.push_back(i);
        }
    }
    add_beer_needs(morning, all);
    Findings findings;
    keep_oldest(std::move(all), findings);
    count_unlisted("keg_empty", morning.empty_kegs, findings);
    count_unlisted("keg_low", morning.low_kegs, findings);
    for (auto& [name, state] : bars) {
        state.name = name;
        findings.bars.push_back(std::move(state));
    }
    std::ranges::stable_sort(findings.bars, std::greater(), &BarState::troubles);
    return findings;
}

}  // namespace tapline::page
