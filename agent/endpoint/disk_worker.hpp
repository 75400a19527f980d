// Runs everything that can block on the SD card, the log included, away from the thread that
// serves the tap.
#pragma once

#include <atomic>
#include <chrono>
#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <boost/asio/awaitable.hpp>
#include <boost/asio/thread_pool.hpp>

#include "agent/endpoint/credit.hpp"
#include "common/system/clock.hpp"

namespace tapline::endpoint {

/// Call it from one executor. A journal is open only during a job, so adoption, salvage and
/// replacing the file need no cooperation from the endpoint.
class DiskWorker {
  public:
    DiskWorker(std::vector<std::filesystem::path> journals, Clock& clock);

    /// Returns the pours of all journals, or nullopt if one can't be read in time.
    [[nodiscard]] boost::asio::awaitable<std::optional<std::vector<journal::UnchargedPour>>>
    read_uncharged();

    /// Waits briefly for the row. On a slow card the write goes on after this has returned.
    [[nodiscard]] boost::asio::awaitable<void> record_refusal(AuthorisationRequest request);

    /// The line is dropped if the queue is full.
    void warn(std::string line);

    [[nodiscard]] bool idle() const noexcept { return queued_ == 0; }

  private:
    /// Returns false if the queue is full.
    bool enqueue(std::function<void()> job);

    /// Returns true if the job succeeded within the limit. A failure is logged.
    [[nodiscard]] boost::asio::awaitable<bool> run_within(
        std::chrono::milliseconds limit, std::function<void()> job
    );

    std::vector<std::filesystem::path> journals_;
    Clock& clock_;
    std::atomic<int> queued_{0};
    boost::asio::thread_pool thread_{1};
};

}  // namespace tapline::endpoint
