// Sends notices about a change to the webhooks configured in [change].
#pragma once

#include <chrono>
#include <string>

#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/plan/settings.hpp"

namespace tapline::change {

/// Tells everybody; what goes wrong is written down and stops nothing. event: one of notice_events.
/// Texts may name {change}, {title}, {database}, {who}, {detail}.
void notify(
    const Settings& settings,
    Record& record,
    const std::string& event,
    const std::string& detail = {}
);

/// What `GET /v1/status` says of a change to come: its window until it is over, then nothing. Left
/// out where tapline isn't yet.
void announce(const pg::ConnectOptions& connect, const Record& record);

/// Ends that announcement. From t0021_bar_days on, the page's restricted role can do this too.
void withdraw_window(pg::Session& session);

/// Sends one reminder when the window opens within a day, and for a key conversion another one a
/// week ahead.
void send_due_reminder(const Settings& settings, Record& record);

/// The text that goes out. Pure.
[[nodiscard]] std::string notice_text(
    const std::string& text, const std::map<std::string, std::string>& words
);

/// For a run that takes hours: true once an hour has passed since the last one.
class Hourly {
  public:
    [[nodiscard]] bool is_due(
        std::chrono::steady_clock::time_point now = std::chrono::steady_clock::now()
    );

  private:
    std::chrono::steady_clock::time_point last_ = std::chrono::steady_clock::now();
};

}  // namespace tapline::change
