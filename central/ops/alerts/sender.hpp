// Delivers the alerts of one receiver, in order. Each receiver has a thread of its own while it has
// messages, so that a dead one delays nothing else.
#pragma once

#include <atomic>
#include <chrono>
#include <filesystem>
#include <future>
#include <optional>
#include <set>

#include "central/ops/alerts/messages.hpp"
#include "central/ops/alerts/store.hpp"
#include "central/ops/webhook/webhook.hpp"

namespace tapline::alerts {

/// Connects with short time limits, so that alerts never stand in the way of a migration.
[[nodiscard]] pg::Session connect(const std::string& database_url);

class Sender {
  public:
    /// Files in state_directory remember across restarts which outages the receiver knows of. With
    /// an empty path, only this object remembers them.
    Sender(
        webhook::Receiver receiver,
        std::string database_url,
        std::filesystem::path state_directory,
        std::int64_t first_retry_s
    );
    /// Aborts a request that is under way. Its message stays in the outbox.
    ~Sender();
    Sender(const Sender&) = delete;
    Sender& operator=(const Sender&) = delete;

    // These three return at once, and do nothing while the sender is busy.
    /// Learns what other processes have announced.
    void read_markers();
    void send_queued(pg::Session& session);
    /// Announces an outage that is new to the receiver. nullopt ends all that it knows of.
    void report(const std::optional<Outage>& outage);

    /// Waits until the sender is idle, and returns false if it isn't by the deadline.
    bool wait_until(std::chrono::steady_clock::time_point deadline);

  private:
    [[nodiscard]] webhook::Outcome post(const webhook::Message& message);
    void drain(std::optional<Queued> next);
    void send_report(const std::optional<Outage>& outage);
    [[nodiscard]] std::filesystem::path marker(const std::string& cause) const;
    void log_failure(const std::string& error, std::int64_t attempts) const;

    webhook::Receiver receiver_;
    std::string database_url_;
    std::filesystem::path state_directory_;
    std::int64_t first_retry_s_;
    std::set<std::string> known_causes_;
    std::int64_t report_attempts_ = 0;
    std::chrono::steady_clock::time_point report_retry_at_{};
    std::chrono::steady_clock::time_point quiet_until_;  ///< as the receiver has asked
    std::atomic<bool> stop_ = false;
    std::future<void> work_;  ///< last, because its destructor waits for the thread
};

}  // namespace tapline::alerts
