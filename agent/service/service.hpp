// The agent's two threads and everything that runs on them. converge() applies the settings: it
// stops serving journals that they no longer list and starts serving those they do.
#pragma once

#include <exception>
#include <list>
#include <memory>
#include <optional>
#include <string>

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>

#include "agent/service/history_file.hpp"
#include "agent/service/last_resort.hpp"
#include "agent/service/recent_starts.hpp"
#include "agent/service/run.hpp"
#include "agent/service/served.hpp"
#include "agent/service/settings.hpp"
#include "agent/service/status_file.hpp"
#include "agent/service/wear.hpp"
#include "agent/sync/watch.hpp"
#include "common/system/clock.hpp"
#include "common/system/notify.hpp"

namespace tapline::service {

/// What the agent shows to central, or why it can't contact central. Plain http has neither.
struct Access {
    std::unique_ptr<Trust> trust;
    std::optional<Error> fault;
};

[[nodiscard]] Access find_access(const Settings& settings, Clock& clock);

class Service {
  public:
    /// Throws what keeps the agent from starting.
    Service(SettingsLoader loader, const LoadedSettings& first, const Environment& environment);
    int run();

  private:
    // service.cpp: from the first signal handler to the last
    void listen();
    void stop();
    void start_anew(const std::string& file);
    void ended(const std::exception_ptr& failure);
    [[nodiscard]] bool all_ended() const;
    void pause_in_a_storm();
    void tell_ready(MonoTime limit);
    [[nodiscard]] bool has_looked_at_all() const;

    // service_serve.cpp: what is served, and by which settings
    void reload();
    void take(Settings fresh, Access access);
    void converge();
    [[nodiscard]] bool wanted(const Served& served) const;
    [[nodiscard]] bool trust_ready();
    void start_renewing();
    void serve(const std::string& file);
    [[nodiscard]] sync::SyncOptions sync_options(const std::string& file);
    void follow_table(Served& served);
    void journal_ended(Served& served, const std::exception_ptr& failure);
    void remove(Served& served);

    // service_recovery.cpp: invalid settings and unusable identities
    void note_settings_fault(const std::optional<Error>& fault);
    void watch_files();
    void check_files();
    void take_corrections();

    // service_report.cpp: what others are told
    void changed(Served& served);
    void write_status();
    void choose_log_level();
    void arm_watchdog();
    void leave_without_answer();
    [[nodiscard]] bool everything_moves();

    SettingsLoader loader_;
    Settings settings_;
    LastResort last_resort_;  // outlives the threads that it doesn't wait for
    Notifier notifier_;
    std::optional<StatusFile> status_file_;
    RecentStarts starts_;
    SystemClock clock_;
    // Jobs of the storage thread and coroutines of the I/O thread refer to what is declared below;
    // run() has ended both before anything is destroyed.
    boost::asio::io_context io_{1};
    boost::asio::io_context storage_{1};
    std::unique_ptr<Trust> trust_;
    std::optional<std::unique_ptr<Trust>> next_trust_;  ///< waits until nobody uses the old one
    std::list<Served> served_;
    sync::Watch watch_;
    boost::asio::signal_set signals_;
    boost::asio::steady_timer status_timer_;
    boost::asio::steady_timer watchdog_timer_;
    boost::asio::steady_timer shutdown_timer_;
    boost::asio::steady_timer settled_timer_;
    boost::asio::steady_timer ready_timer_;
    std::ptrdiff_t leaving_ = 0;  ///< journals that are left without central's answer
    // Apart from the storage thread, which other journals and the watchdog wait for; joined before
    // what its jobs use is destroyed.
    boost::asio::thread_pool raising_{1};
    HistoryRecorder history_;
    int generation_ = 1;  ///< grows when everything has to start anew by other settings
    std::chrono::milliseconds first_pause_{};
    bool reloading_ = false;
    bool status_due_ = false;
    bool stopping_ = false;
    std::exception_ptr failure_;
    int exit_code_ = 0;
    std::string refusal_;           ///< why the newest settings aren't in use
    bool on_fallback_ = false;      ///< the settings in use stand in for an invalid file
    std::optional<Error> offline_;  ///< why central can't be contacted at all
    std::string files_stamp_;
    MonoTime retry_files_at_;
    Wear wear_;
    std::string told_systemd_;
    std::string told_stuck_;
    std::string log_level_;  ///< in use
};

}  // namespace tapline::service
