// Looks for problems while central serves, and has them sent (docs/alerts.md).
#pragma once

#include <chrono>
#include <list>
#include <optional>
#include <string>

#include "central/ops/alerts/sender.hpp"
#include "central/ops/health/idle_taps.hpp"

namespace tapline::alerts {

class Monitor {
  public:
    Monitor(Settings settings, std::string database_url);
    /// Gives requests that are under way a moment, so that a restart doesn't repeat them.
    ~Monitor();
    Monitor(const Monitor&) = delete;
    Monitor& operator=(const Monitor&) = delete;

    /// Call it every Settings::check_s, from one thread. It blocks on PostgreSQL but on no
    /// receiver, and logs its errors.
    void check(std::optional<std::int64_t> server_certificate_end_s);

    /// For a central that has waited in vain for its database and is about to exit. It does nothing
    /// without a state directory, because each restart would repeat the message.
    void report_failed_start();

  private:
    void look(std::optional<std::int64_t> server_certificate_end_s);
    void note_database(bool lost);
    void log_failure(const std::string& text);
    void wait_for_senders(std::chrono::seconds limit);

    Settings settings_;
    std::string database_url_;
    std::list<Sender> senders_;
    health::IdleTapFinder idle_taps_;
    bool database_lost_ = false;
    std::chrono::steady_clock::time_point database_changed_at_ = std::chrono::steady_clock::now();
    std::chrono::steady_clock::time_point next_log_at_{};
};

}  // namespace tapline::alerts
