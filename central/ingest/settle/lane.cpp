#include "central/ingest/settle/lane.hpp"

#include <algorithm>
#include <chrono>
#include <exception>
#include <expected>
#include <utility>

#include <fmt/format.h>

#include "central/ingest/settle/core/ladder.hpp"
#include "central/ingest/settle/core/problems.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/spdlog.hpp"

namespace tapline::settle {

namespace {

/// How often an idle lane asks whether its connection is still there.
constexpr std::chrono::seconds ping_interval{2};
constexpr std::chrono::milliseconds first_pause{200};
constexpr std::chrono::milliseconds longest_pause{2'000};
constexpr int pause_doublings = 4;
constexpr unsigned max_automatic_sessions = 4;
/// An extra session without work for this long gives its connection back.
constexpr std::chrono::seconds extra_idle_limit{2};
constexpr std::chrono::minutes extra_retry_pause{1};

}  // namespace

void Penalties::add(const std::string& journal_id) {
    const std::lock_guard lock(mutex_);
    const auto now = clock_.now_mono();
    std::erase_if(until_, [now](const auto& entry) { return entry.second <= now; });
    until_[journal_id] = now + penalty;
}

bool Penalties::has(const std::string& journal_id) {
    const std::lock_guard lock(mutex_);
    const auto found = until_.find(journal_id);
    return found != until_.end() && clock_.now_mono() < found->second;
}

Lane::Lane(std::string name, std::string database_url, LaneWork& work, std::size_t sessions)
    : name_(std::move(name)),
      database_url_(std::move(database_url)),
      work_(work),
      automatic_sessions_(sessions == 0) {
    if (automatic_sessions_) {
        sessions = std::min(std::thread::hardware_concurrency(), max_automatic_sessions);
    }
    threads_.emplace_back([this] { loop(); });
    while (threads_.size() < sessions) {
        threads_.emplace_back([this] { extra_loop(); });
    }
}

Lane::~Lane() {
    stop();
}

void Lane::push(JobPtr job) {
    // A job that leaves its group must not keep that group's journals waiting.
    job->reservation.reset();
    {
        const std::lock_guard lock(mutex_);
        if (!stop_) {
            queue_.push_back(std::move(job));
            wake_extra_sessions();
        }
    }
    if (job) {
        job->done(std::unexpected(problems::try_later("stopping", "central is shutting down")));
        return;
    }
    wake_.notify_one();
}

void Lane::stop() {
    {
        const std::lock_guard lock(mutex_);
        stop_ = true;
    }
    wake_.notify_one();
    wake_extras_.notify_all();
    for (std::thread& thread : threads_) {
        if (thread.joinable()) {
            thread.join();
        }
    }
}

bool Lane::stopping() {
    const std::lock_guard lock(mutex_);
    return stop_;
}

Jobs Lane::next_jobs() {
    std::unique_lock lock(mutex_);
    first_is_busy_ = false;
    Jobs jobs;
    wake_.wait_for(lock, ping_interval, [&] {
        if (queue_.empty()) {
            return stop_;
        }
        jobs = work_.take(queue_);
        return !jobs.empty();
    });
    first_is_busy_ = !jobs.empty();
    wake_extra_sessions();
    return jobs;
}

bool Lane::needs_extra_session() const {
    return first_is_busy_ && connected_ && extras_allowed_ && is_backlog(queue_);
}

void Lane::wake_extra_sessions() {
    if (needs_extra_session()) {
        wake_extras_.notify_all();
    }
}

Jobs Lane::next_extra_jobs() {
    std::unique_lock lock(mutex_);
    Jobs jobs;
    wake_extras_.wait_for(lock, extra_idle_limit, [&] {
        if (needs_extra_session()) {
            jobs = work_.take(queue_);
        }
        return stop_ || !jobs.empty();
    });
    return jobs;
}

void Lane::extra_loop() {
    std::optional<pg::Session> session;
    while (true) {
        if (session) {
            Jobs jobs = next_extra_jobs();
            if (jobs.empty() || !work_.run(*session, std::move(jobs))) {
                session.reset();
            }
            // Queued batches may have waited for this group's journals or taps.
            const std::lock_guard lock(mutex_);
            wake_.notify_one();
            continue;
        }
        std::unique_lock lock(mutex_);
        wake_extras_.wait(lock, [this] { return stop_ || needs_extra_session(); });
        if (stop_) {
            return;
        }
        lock.unlock();
        try {
            session.emplace(open_session());
        } catch (const Error& error) {
            spdlog::info(
                "settle: continuing without an extra session: {}", printable_message(error.what())
            );
            lock.lock();
            wake_extras_.wait_for(lock, extra_retry_pause, [this] { return stop_; });
        }
    }
}

void Lane::refuse_queued(const std::string& code, const std::string& detail) {
    std::deque<JobPtr> refused;
    {
        const std::lock_guard lock(mutex_);
        refused.swap(queue_);
    }
    for (const auto& job : refused) {
        job->done(std::unexpected(problems::try_later(code, detail)));
    }
}

pg::Session Lane::open_session() const {
    pg::ConnectOptions options;
    options.url = database_url_;
    options.application_name = fmt::format("tapline settle {}", name_);
    pg::Session session(options);
    if (session.run("SELECT pg_is_in_recovery()")[0].boolean(0)) {
        throw Error(
            ErrorKind::unreachable, "standby", "the server that DATABASE_URL names is a standby"
        );
    }
    return session;
}

void Lane::connect() {
    try {
        session_.emplace(open_session());
        // A full pool makes clients wait, so an extra session could hold up hellos.
        extras_allowed_ = !automatic_sessions_ || !session_->is_pooled();
        connected_ = true;
        failures_ = 0;
        return;
    } catch (const Error& error) {
        if (failures_ == 0) {
            spdlog::warn(
                "settle: the {} lane can't connect to the database: {}",
                name_,
                printable_message(error.what())
            );
        }
    }
    refuse_queued("unavailable", "central can't reach its database");
    const auto pause =
        std::min(longest_pause, first_pause * (1 << std::min(failures_, pause_doublings)));
    ++failures_;
    const auto until = std::chrono::steady_clock::now() + pause;
    std::unique_lock lock(mutex_);
    while (!stop_ && wake_.wait_until(lock, until) == std::cv_status::no_timeout) {
        lock.unlock();
        refuse_queued("unavailable", "central can't reach its database");
        lock.lock();
    }
}

void Lane::loop() {
    while (true) {
        if (!session_) {
            if (stopping()) {
                break;
            }
            connect();
            continue;
        }
        auto jobs = next_jobs();
        if (jobs.empty() && stopping()) {
            break;
        }
        const bool usable =
            jobs.empty() ? work_.idle(*session_) : work_.run(*session_, std::move(jobs));
        if (!usable) {
            connected_ = false;
            session_.reset();
        }
    }
    connected_ = false;
    refuse_queued("stopping", "central is shutting down");
}

}  // namespace tapline::settle
