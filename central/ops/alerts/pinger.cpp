#include "central/ops/alerts/pinger.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/ops/webhook/curl.hpp"
#include "common/json_text.hpp"
#include "common/one_line.hpp"
#include "common/problem_catalog.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"

namespace tapline::alerts {

namespace {

constexpr int max_failed_pings = 3;

}  // namespace

std::string send_ping(const std::string& url, const std::atomic<bool>* stop) {
    const webhook::Outcome outcome = webhook::post({.url = url, .is_get = true}, stop);
    const nlohmann::json answer = try_parse_json(outcome.body);
    // healthchecks.io and older releases of Uptime Kuma answer 200 for a check that they don't
    // know.
    const bool is_unknown = trimmed(outcome.body) == "OK (not found)" ||
                            (answer.contains("ok") && answer["ok"] == false);
    return outcome.error.empty() && is_unknown ? "the service doesn't know this URL"
                                               : outcome.error;
}

Pinger::Pinger(const Settings& settings, std::function<bool()> is_ready)
    : receiver_{.url = settings.ping_url},
      period_(3 * settings.check_s),
      is_ready_(std::move(is_ready)),
      task_(std::chrono::seconds(1), [this] { ping_if_due(); }) {}

void Pinger::ping_if_due() {
    const auto now = std::chrono::steady_clock::now();
    if (receiver_.url.empty() || now < due_at_) {
        return;
    }
    due_at_ = now + period_;
    std::string error;
    try {
        const bool was_paused = std::exchange(is_paused_, !is_ready_());
        if (is_paused_) {
            if (!was_paused) {
                spdlog::warn("no ping is sent until central is ready again");
            }
            return;
        }
        error = send_ping(receiver_.url, &stop_);
    } catch (const std::exception& failure) {
        error = printable_message(failure.what());
    }
    const std::lock_guard lock(mutex_);
    if (!error.empty() && failures_ == 0 && !stop_) {
        spdlog::warn("the ping to {} fails: {}", receiver_.host(), error);
    }
    failures_ = error.empty() ? 0 : std::min(failures_ + 1, max_failed_pings);
    has_arrived_ = has_arrived_ || error.empty();
    error_ = error;
}

checks::Check Pinger::result() const {
    using checks::Verdict;
    const std::lock_guard lock(mutex_);
    if (receiver_.url.empty()) {
        return {"ping", Verdict::skip, "alerts.ping_url isn't set"};
    }
    if (failures_ == max_failed_pings) {
        const auto text = fmt::format("The ping to {} fails: {}", receiver_.host(), error_);
        return {"ping", Verdict::warn, text, problem_remedy("ping"), "", "ping"};
    }
    return has_arrived_ ? checks::Check{"ping", Verdict::ok, receiver_.host() + " counts the pings"}
                        : checks::Check{"ping", Verdict::unknown, "no ping has arrived yet"};
}

}  // namespace tapline::alerts
