#include "central/ops/alerts/pinger.hpp"

#include <utility>

#include "central/ops/webhook/curl.hpp"
#include "common/one_line.hpp"
#include "common/spdlog.hpp"

namespace tapline::alerts {

Pinger::Pinger(const Settings& settings, std::function<bool()> is_ready)
    : receiver_{.url = settings.ping_url},
      is_ready_(std::move(is_ready)),
      task_(std::chrono::seconds(3 * settings.check_s), [this] { ping(); }) {}

void Pinger::ping() {
    std::string error;
    try {
        const bool was_paused = std::exchange(is_paused_, !is_ready_());
        if (is_paused_) {
            if (!was_paused) {
                spdlog::warn("no ping is sent until central is ready again");
            }
            return;
        }
        error = webhook::post({.url = receiver_.url, .is_get = true}, &stop_).error;
    } catch (const std::exception& failure) {
        error = printable_message(failure.what());
    }
    if (!error.empty() && !is_failing_ && !stop_) {
        spdlog::warn("the ping to {} fails: {}", receiver_.host(), error);
    }
    is_failing_ = !error.empty();
}

}  // namespace tapline::alerts
