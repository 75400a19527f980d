// Delivers the alerts of one receiver, in order. Each receiver has a thread of its own while it has
// messages, so that a dead one delays nothing else.
#pragma once

#include <atomic>
#include <chrono>
#include <filesystem>
#include <future>
#include <optional>

#include "central/ops/alerts/store.hpp"
#include "central/ops/webhook/webhook.hpp"

namespace tapline::alerts {

/// Connects with short time limits, so that alerts never stand in the way of a migration.
[[nodiscard]] pg::Session connect(const std::string& database_url);

class Sender {
  public:
    /// A file in state_directory remembers across restarts that the receiver knows of a lost
    /// database. With an empty path, only this object remembers it.
    Sender(
        webhook::Receiver receiver,
        std::string database_url,
        const std::filesystem::path& state_directory,
        std::int64_t first_retry_s
    );
    /// Aborts a request that is under way. Its message stays in the outbox.
    ~Sender();
    Sender(const Sender&) = delete;
    Sender& operator=(const Sender&) = delete;

    // These two return at once, and do nothing while the sender is busy.
    void send_queued(pg::Session& session);
    void report_database(bool lost);

    /// Waits until the sender is idle, and returns false if it isn't by the deadline.
    bool wait_until(std::chrono::steady_clock::time_point deadline);

  private:
    [[nodiscard]] webhook::Outcome post(const webhook::Message& message);
    void drain(std::optional<Queued> next);
    void send_database_message(bool lost);
    void log_failure(const std::string& error, std::int64_t attempts) const;

    webhook::Receiver receiver_;
    std::string database_url_;
    std::filesystem::path marker_;
    std::int64_t first_retry_s_;
    bool knows_database_lost_ = false;
    std::int64_t database_attempts_ = 0;
    std::chrono::steady_clock::time_point database_retry_at_{};
    std::chrono::steady_clock::time_point quiet_until_;  ///< as the receiver has asked
    std::atomic<bool> stop_ = false;
    std::future<void> work_;  ///< last, because its destructor waits for the thread
};

}  // namespace tapline::alerts
