// Keeps the agent's History in its state directory, and feeds it from the log.
#pragma once

#include <filesystem>
#include <memory>
#include <mutex>
#include <string>

#include <boost/asio/thread_pool.hpp>

#include "agent/service/history.hpp"

namespace tapline::service {

/// An agent that has never run has an empty history. Throws Error{storage, "read_history"}.
[[nodiscard]] History read_history(const std::filesystem::path& state_dir);

/// Records this start, and then the log's warnings and errors for as long as it exists. Create and
/// destroy it while no other thread logs. A file that can't be written is no reason to stop.
class HistoryRecorder {
  public:
    HistoryRecorder(std::filesystem::path state_dir, Clock& clock);
    ~HistoryRecorder();
    HistoryRecorder(const HistoryRecorder&) = delete;
    HistoryRecorder& operator=(const HistoryRecorder&) = delete;

    /// The end of a problem is added like one, so that a poor link can't wear the card out.
    void add_problem(const char* kind, std::string text);

    /// Until this call, events are only collected.
    void start_writing();
    /// Waits for the last write. No other thread may log any more.
    void finish(bool stopped_cleanly);

  private:
    class Sink;

    void schedule_write();
    void write();

    std::filesystem::path state_dir_;
    Clock& clock_;
    std::shared_ptr<Sink> sink_;
    bool write_failed_ = false;
    std::mutex mutex_;  ///< guards the members below
    History history_;
    bool writing_ = false;
    bool write_scheduled_ = false;
    /// Nobody waits for this thread, and it doesn't wait for a migration or a salvage.
    boost::asio::thread_pool writer_{1};
};

}  // namespace tapline::service
