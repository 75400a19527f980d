// A queue of batches, and the threads that settle them, each with its own connection. Private to
// central/ingest/settle.
#pragma once

#include <atomic>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <unordered_map>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ingest/settle/core/prepare.hpp"
#include "central/ingest/settle/settler.hpp"
#include "common/system/clock.hpp"

namespace tapline::settle {

/// Fewer rows than this aren't worth another session.
inline constexpr std::size_t backlog_rows = 200;

struct Reservation;

struct Job {
    Prepared batch;
    std::function<void(Outcome)> done;  ///< called once, from the lane's thread; must not throw
    bool row_by_row = false;            ///< a row of it is known to be at fault
    std::shared_ptr<const Reservation> reservation;  ///< see grouping.hpp
};

using JobPtr = std::unique_ptr<Job>;
using Jobs = std::vector<JobPtr>;

template <typename JobRange>
[[nodiscard]] bool is_backlog(const JobRange& jobs) {
    std::size_t rows = 0;
    for (auto job = jobs.begin(); job != jobs.end() && rows < backlog_rows; ++job) {
        rows += (*job)->batch.rows.size();
    }
    return rows >= backlog_rows;
}

/// Journals that made a group fail, for ladder.hpp's penalty. Safe from any thread.
class Penalties {
  public:
    void add(const std::string& journal_id);
    [[nodiscard]] bool has(const std::string& journal_id);

  private:
    SystemClock clock_;
    std::mutex mutex_;
    std::unordered_map<std::string, MonoTime> until_;
};

/// What a lane does with the jobs it takes; the difference between the fast and the slow one.
class LaneWork {
  public:
    LaneWork() = default;
    virtual ~LaneWork() = default;
    LaneWork(const LaneWork&) = delete;
    LaneWork& operator=(const LaneWork&) = delete;

    /// Moves from `queue` what is to be settled now; leaves the rest. One thread calls it at a
    /// time. It may take nothing while another thread is in run().
    virtual Jobs take(std::deque<JobPtr>& queue) = 0;
    /// Answers every job or passes it on. False: the connection is no good any more.
    [[nodiscard]] virtual bool run(pg::Session& session, Jobs jobs) = 0;

    /// Every few seconds without a job. False as for run.
    [[nodiscard]] virtual bool idle(pg::Session& session) { return session.is_alive(); }
};

class Lane {
  public:
    /// name: for the log and pg_stat_activity. work must outlive the lane. sessions: as in
    /// SettleOptions. The first stays connected; the extra ones are open only during a backlog.
    Lane(std::string name, std::string database_url, LaneWork& work, std::size_t sessions = 1);
    /// stop() and the end of the thread.
    ~Lane();
    Lane(const Lane&) = delete;
    Lane& operator=(const Lane&) = delete;

    /// After stop() the job is answered with 503 at once.
    void push(JobPtr job);

    [[nodiscard]] bool connected() const noexcept { return connected_.load(); }

    /// Settles what is queued, if the connection is there, then ends; blocks until then.
    void stop();

  private:
    void loop();
    /// Jobs to run now; empty when it is time to look at the connection, or to end.
    Jobs next_jobs();
    void extra_loop();
    /// Empty when the backlog has ended.
    Jobs next_extra_jobs();
    /// Needs mutex_.
    [[nodiscard]] bool needs_extra_session() const;
    /// Needs mutex_.
    void wake_extra_sessions();
    [[nodiscard]] pg::Session open_session() const;
    void connect();
    void refuse_queued(const std::string& code, const std::string& detail);
    [[nodiscard]] bool stopping();

    std::string name_;
    std::string database_url_;
    LaneWork& work_;
    bool automatic_sessions_;
    std::atomic<bool> extras_allowed_{false};
    SystemClock clock_;
    std::atomic<bool> connected_{false};
    std::optional<pg::Session> session_;
    int failures_ = 0;
    std::mutex mutex_;
    std::condition_variable wake_;
    std::condition_variable wake_extras_;
    std::deque<JobPtr> queue_;
    bool stop_ = false;
    bool first_is_busy_ = false;
    std::vector<std::thread> threads_;
};

}  // namespace tapline::settle
