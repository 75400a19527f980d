// Looks for problems while central serves, and has them sent. It also announces when
// central doesn't serve (docs/reference/alerts.md).
#pragma once

#include <chrono>
#include <list>
#include <optional>
#include <string>

#include "central/ops/alerts/sender.hpp"
#include "central/ops/alerts/serving_lock.hpp"
#include "central/ops/health/idle_taps.hpp"

namespace tapline::alerts {

class Monitor {
  public:
    /// A process that only announces an outage gives no database_url.
    explicit Monitor(Settings settings, std::string database_url = {});
    /// Gives requests that are under way a moment, so that a restart doesn't repeat them.
    ~Monitor();
    Monitor(const Monitor&) = delete;
    Monitor& operator=(const Monitor&) = delete;

    /// Call it every Settings::check_s, from one thread. It blocks on PostgreSQL but on no
    /// receiver, and logs its errors.
    void check(std::optional<std::int64_t> server_certificate_end_s);

    /// Call it instead, repeatedly, while central waits for `deploy`. It returns at once and needs
    /// no database. The wait is announced once, and the next check() announces its end.
    void report_wait(const Error& obstacle);

    // These two are for a process that doesn't serve. They return when the webhooks have answered.
    // Without a state directory they do nothing, because each run would repeat the message.

    /// Does nothing while another central serves from the same state directory.
    void announce(const Outage& outage);
    /// Waits as long as a restart may take, and announces it if no central serves by then.
    void announce_if_stopped();

  private:
    void take_lock();
    void look(std::optional<std::int64_t> server_certificate_end_s);
    void note_database(const std::optional<Outage>& outage);
    void log_failure(const std::string& text);
    void wait_for_senders(std::chrono::seconds limit);

    Settings settings_;
    std::string database_url_;
    ServingLock lock_;
    bool has_lock_ = false;
    std::list<Sender> senders_;
    health::IdleTapFinder idle_taps_;
    bool database_lost_ = false;
    std::chrono::steady_clock::time_point database_changed_at_ = std::chrono::steady_clock::now();
    std::chrono::steady_clock::time_point next_log_at_{};
};

}  // namespace tapline::alerts
