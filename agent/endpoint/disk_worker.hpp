// Runs everything that can block on the SD card, the log included, away from the thread that
// serves the tap.
#pragma once

#include <atomic>
#include <chrono>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <boost/asio/awaitable.hpp>
#include <boost/asio/thread_pool.hpp>

#include "agent/endpoint/credit.hpp"
#include "agent/journal/pours/recent_pours.hpp"
#include "common/system/clock.hpp"

namespace tapline::endpoint {

/// Of all journals.
struct JournalPours {
    std::vector<journal::UnchargedPour> uncharged;  ///< by central and by the backend
    std::vector<journal::RecentPour> recent;
};

/// Call it from one executor. A journal is open only during a job, so adoption, salvage and
/// replacing the file need no cooperation from the endpoint.
class DiskWorker {
  public:
    DiskWorker(std::vector<std::filesystem::path> journals, Clock& clock);

    /// Each returns nullopt if a journal can't be read in time.
    [[nodiscard]] boost::asio::awaitable<std::optional<JournalPours>> read_pours();
    [[nodiscard]] boost::asio::awaitable<std::optional<std::vector<journal::RecentPour>>>
    read_recent();

    /// From now on the pour is no longer uncharged, also after a restart.
    void record_booking(const std::string& journal, const std::string& id);

    /// Waits briefly for the row. On a slow card the write goes on after this has returned.
    [[nodiscard]] boost::asio::awaitable<void> record_refusal(AuthorisationRequest request);

    /// These keep a run of failed authorisations beside the first journal; "" means none. `take`
    /// runs on `home`.
    void store_failure(std::string text);
    void read_stored_failure(
        boost::asio::any_io_executor home, std::function<void(const std::string&)> take
    );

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

    /// Forgets the bookings that central has acknowledged, and returns the other waiting pours.
    [[nodiscard]] std::vector<journal::UnchargedPour> without_bookings(
        const std::string& journal, std::vector<journal::UnchargedPour> pours
    );

    std::vector<std::filesystem::path> journals_;
    /// By the journal's real path; only for the disk's thread.
    std::map<std::string, std::set<std::string>> booked_ids_;
    Clock& clock_;
    std::atomic<int> queued_{0};
    boost::asio::thread_pool thread_{1};
};

}  // namespace tapline::endpoint
