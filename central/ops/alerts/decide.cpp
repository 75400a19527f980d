#include "central/ops/alerts/decide.hpp"

#include <algorithm>
#include <array>
#include <set>

#include "central/ops/health/kinds.hpp"

namespace tapline::alerts {

namespace {

/// An agent that has lost central tries again within this time.
constexpr std::int64_t longest_retry_s = 300;
/// A device's findings are this old at most: the period of tapline-report.timer, and a margin.
constexpr std::int64_t report_period_s = 20 * 60;
/// A problem that begins in this many bars at once has a common cause.
constexpr std::size_t widespread_bars = 3;

// A problem must stay away for this many delays before it counts as resolved.
constexpr std::int64_t delays_to_resolve = 2;
constexpr std::int64_t delays_to_resolve_partly = 6;
constexpr std::int64_t delays_to_resolve_recurring = 30;

constexpr std::array<std::string_view, 2> setup_codes{"no_copy_command", "no_recovery_key"};

/// Some problems are normal for a while, during setup, enrolment, a change or a rotation.
std::int64_t normal_for_s(const health::Problem& problem) {
    const std::string& kind = problem.kind;
    if (kind == "old_root" || kind == "old_issuer" || kind == "old_address" ||
        (kind == "backup" && !problem.since.known()) ||
        std::ranges::contains(setup_codes, health::code_of(problem))) {
        return health::day_s;
    }
    const bool passes = kind == "hold" || kind == "unread" || kind == "tls_differs" ||
                        kind == "webhook" || kind == "continuous_copy_lag";
    return passes ? health::hour_s / 2 : 0;
}

/// The bars that have something in common, by the code of a problem.
using BarsByCode = std::map<std::string, std::set<std::string>>;

class Round {
  public:
    Round(Alerts& alerts, const Situation& situation, const Settings& settings)
        : alerts_(alerts),
          situation_(situation),
          settings_(settings),
          now_s_(situation.state.now.utc_s) {
        bool has_open_bar = false;
        for (const health::Device& device : situation.state.devices) {
            if (!device.is_in_service()) {
                continue;
            }
            devices_[device.name] = &device;
            has_open_bar = has_open_bar || !device.closed_since.known();
            if (device.closed_since.known()) {
                closed_bars_.insert(device.bar);
            }
        }
        all_closed_ = !closed_bars_.empty() && !has_open_bar;
        for (const health::Problem& problem : situation.problems) {
            present_[{problem.kind, problem.key}] = &problem;
            if (problem.kind == "silent" || problem.kind == "fork" || problem.kind == "pending") {
                cut_off_.insert(problem.device);
            }
        }
    }

    void note_present() {
        for (const auto& [key, problem] : present_) {
            if (std::ranges::contains(settings_.ignore, problem->kind) ||
                std::ranges::contains(settings_.ignore, health::code_of(*problem))) {
                alerts_.erase(key);
                continue;
            }
            const auto [place, is_new] = alerts_.try_emplace(key, Alert{key.first, key.second});
            Alert& alert = place->second;
            if (is_new || alert.phase == Phase::resolved) {
                alert.phase = Phase::pending;
                alert.began_s = now_s_;
                alert.recurring = !is_new;
                alert.severity.reset();
            }
            alert.bar = problem->bar;
            alert.device = problem->device;
            alert.cleared_s = 0;
            // The report of a dead agent outlasts the silence, until the next one replaces it.
            if (alert.code == "finding" && alert.phase == Phase::pending &&
                cut_off_.contains(alert.device)) {
                alert.began_s = now_s_ - now_s_ % 60 + report_period_s;
            }
        }
    }

    void note_absent() {
        for (auto& [key, alert] : alerts_) {
            if (present_.contains(key) || alert.cleared_s != 0 || is_hidden(alert)) {
                continue;
            }
            alert.cleared_s = now_s_;
            if (alert.phase == Phase::pending && alert.recurring) {
                alert.phase = Phase::resolved;
            }
        }
        std::erase_if(alerts_, [this](const auto& entry) {
            const Alert& alert = entry.second;
            return (alert.phase == Phase::pending && alert.cleared_s != 0) ||
                   (alert.phase == Phase::resolved && now_s_ - alert.cleared_s > health::hour_s);
        });
    }

    /// An alert that is due takes those of its kind and bar with it, so that they make one message.
    [[nodiscard]] std::vector<health::Problem> fire() {
        std::vector<std::pair<Alert*, const health::Problem*>> candidates;
        BarsByCode waiting;
        BarsByCode due;
        for (auto& [key, alert] : alerts_) {
            if (!present_.contains(key) || !is_news(alert, *present_.at(key)) ||
                awaits_device(alert) ||
                (is_closed(alert) && !health::stops_opening(*present_.at(key)))) {
                continue;
            }
            candidates.emplace_back(&alert, present_.at(key));
            waiting[alert.code].insert(alert.bar);
            if (has_lasted(alert, *present_.at(key))) {
                due[alert.code].insert(alert.bar);
            }
        }
        std::vector<health::Problem> begun;
        for (const auto& [alert, problem] : candidates) {
            if (goes_along(*alert, due, waiting)) {
                alert->phase = Phase::firing;
                alert->summary = health::summary_of(*problem);
                alert->severity = health::severity_of(*problem);
                begun.push_back(*problem);
            }
        }
        return begun;
    }

    [[nodiscard]] std::vector<Alert> resolve() {
        std::vector<Alert*> candidates;
        BarsByCode lasting;
        for (auto& [key, alert] : alerts_) {
            if (alert.phase == Phase::firing && alert.cleared_s == 0) {
                lasting[alert.code].insert(alert.bar);
            } else if (alert.phase == Phase::firing && (!is_closed(alert) || stopped_opening(alert))) {
                candidates.push_back(&alert);
            }
        }
        BarsByCode waiting;
        BarsByCode due;
        for (const Alert* alert : candidates) {
            // The devices of a dark bar return one by one.
            const bool partly = lasting[alert->code].contains(alert->bar);
            const std::int64_t delays = alert->recurring ? delays_to_resolve_recurring
                                        : partly         ? delays_to_resolve_partly
                                                         : delays_to_resolve;
            waiting[alert->code].insert(alert->bar);
            if (now_s_ - alert->cleared_s >= delays * settings_.delay_s) {
                due[alert->code].insert(alert->bar);
            }
        }
        std::vector<Alert> ended;
        for (Alert* alert : candidates) {
            if (goes_along(*alert, due, waiting)) {
                alert->phase = Phase::resolved;
                alert->cleared_s = now_s_;
                ended.push_back(*alert);
            }
        }
        return ended;
    }

  private:
    [[nodiscard]] static bool goes_along(
        const Alert& alert, const BarsByCode& due, const BarsByCode& waiting
    ) {
        return due.contains(alert.code) && (due.at(alert.code).contains(alert.bar) ||
                                            waiting.at(alert.code).size() >= widespread_bars);
    }

    [[nodiscard]] static bool is_news(const Alert& alert, const health::Problem& problem) {
        return alert.phase == Phase::pending ||
               (alert.severity && health::severity_of(problem) > *alert.severity);
    }

    [[nodiscard]] static bool stopped_opening(const Alert& alert) {
        return alert.severity == ProblemSeverity::critical &&
               std::ranges::contains(health::opening_kinds, alert.code);
    }

    /// Whether a problem may last although it isn't listed.
    [[nodiscard]] bool is_hidden(const Alert& alert) const {
        // Of the reasons why a device's pours don't arrive, only the first is listed.
        const bool outranks_silence = alert.code == "pending" || alert.code == "fork";
        return !health::was_checked(situation_.state, alert.code) ||
               (cut_off_.contains(alert.device) && !outranks_silence) ||
               (alert.code == "stuck" && is_blocked_) ||
               (alert.code.starts_with("continuous_copy_") &&
                present_.contains({"continuous_copy", ""})) ||
               (alert.code == "unused_slot" && present_.contains({"lost_slot", alert.subject}));
    }

    [[nodiscard]] bool is_closed(const Alert& alert) const {
        return alert.bar.empty() ? all_closed_ : closed_bars_.contains(alert.bar);
    }

    /// Whether the problem may be a mere effect of central's downtime or of the device's silence.
    [[nodiscard]] bool awaits_device(const Alert& alert) const {
        if (!devices_.contains(alert.device)) {
            return false;
        }
        const health::Device& device = *devices_.at(alert.device);
        const bool returning = now_s_ - situation_.resumed_s < longest_retry_s + device.heartbeat_s;
        if (alert.code == "silent") {
            return returning && device.heard.utc_s < situation_.resumed_s;
        }
        return (alert.code == "finding" || alert.code == "stuck" || alert.code == "idle") &&
               (returning || device.heard.utc_s < alert.began_s);
    }

    [[nodiscard]] bool has_lasted(const Alert& alert, const health::Problem& problem) const {
        const std::int64_t lasted_s = now_s_ - alert.began_s;
        if (alert.code != "silent") {
            return lasted_s >= std::max(settings_.delay_s, normal_for_s(problem));
        }
        // Devices that lose power together were last heard up to one heartbeat apart. A silence
        // that is already long when it is first seen needs no further wait.
        const health::Device& device = *devices_.at(alert.device);
        const std::int64_t wait_s = std::max(settings_.delay_s, device.heartbeat_s);
        return lasted_s > wait_s ||
               now_s_ - device.heard.utc_s > longest_retry_s + 3 * device.heartbeat_s + wait_s;
    }

    Alerts& alerts_;
    const Situation& situation_;
    const Settings& settings_;
    std::int64_t now_s_;
    bool is_blocked_ = health::is_settling_blocked(situation_.state);
    bool all_closed_ = false;
    std::set<std::string> closed_bars_;
    std::map<std::string, const health::Device*> devices_;
    std::map<Alerts::key_type, const health::Problem*> present_;
    std::set<std::string> cut_off_;  ///< devices whose other problems central can't see now
};

}  // namespace

News advance(Alerts& alerts, const Situation& situation, const Settings& settings) {
    Round round(alerts, situation, settings);
    round.note_present();
    round.note_absent();
    return {round.fire(), round.resolve()};
}

}  // namespace tapline::alerts
