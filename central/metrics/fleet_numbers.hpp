// Reads fleet figures from the database for /metrics, off the I/O thread and at most once per
// `lifetime`.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include <boost/asio/awaitable.hpp>
#include <boost/asio/thread_pool.hpp>

#include "common/system/clock.hpp"

namespace tapline::metrics {

/// Signs that guests may have been charged wrongly.
struct ChargeWarnings {
    std::map<std::string, std::int64_t> unseen_flags;  ///< pours by flag
    std::int64_t unseen_gaps = 0;
    std::int64_t max_clock_offset_s = 0;  ///< in either direction, of the devices in service
};

/// Devices may report any revision, so the number of labels needs a limit.
inline constexpr std::size_t max_labelled_revisions = 250;

struct RolloutNumbers {
    std::map<std::string, std::int64_t> devices;   ///< by revision
    std::map<std::string, std::int64_t> journals;  ///< by rollout::Reason
    bool paused = false;
    std::string failed_device;  ///< empty unless a failure has paused the rollout
};

struct FleetView {
    bool reached = false;  ///< else the rest is empty
    MonoTime at;
    std::int64_t journals = 0;
    std::optional<std::int64_t> silent_journals;  ///< of the devices that `status` calls silent
    std::int64_t depth_pours = 0;                 ///< not acked yet, by the last hellos
    std::int64_t max_depth_pours = 0;             ///< of one journal
    bool hold_open = false;
    std::map<std::string, std::int64_t> controllers;  ///< by status
    std::map<std::string, std::int64_t> quarantine;   ///< waiting, by code
    std::optional<ChargeWarnings> warnings;           ///< absent if they can't be read in time
    std::optional<RolloutNumbers> rollout;            ///< absent in a fleet without user revisions
};

/// Asks in a read-only transaction with time limits, on a connection of its own. Blocks; for a
/// worker thread. Throws Error{unreachable, "no_numbers"}.
[[nodiscard]] FleetView read_fleet(const std::string& database_url);

class FleetNumbers {
  public:
    static constexpr std::chrono::milliseconds lifetime{10'000};

    explicit FleetNumbers(std::string database_url);
    ~FleetNumbers();
    FleetNumbers(const FleetNumbers&) = delete;
    FleetNumbers& operator=(const FleetNumbers&) = delete;

    /// On one thread (or strand). While one question is under way others get the last answer.
    [[nodiscard]] boost::asio::awaitable<FleetView> get();

  private:
    [[nodiscard]] FleetView ask();

    std::string database_url_;
    SystemClock clock_;
    std::optional<FleetView> last_;
    bool asking_ = false;
    boost::asio::thread_pool thread_{1};
};

}  // namespace tapline::metrics
