// Repeats a task on a thread of its own.
#pragma once

#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <thread>
#include <utility>

namespace tapline {

/// Pauses for `period` before each run. The task must not throw. The destructor waits for a run
/// that has begun.
class PeriodicTask {
  public:
    PeriodicTask(std::chrono::milliseconds period, std::function<void()> task)
        : period_(period), task_(std::move(task)), thread_([this] { watch(); }) {}

    ~PeriodicTask() {
        {
            const std::lock_guard lock(mutex_);
            stop_ = true;
        }
        wake_.notify_one();
        thread_.join();
    }

    PeriodicTask(const PeriodicTask&) = delete;
    PeriodicTask& operator=(const PeriodicTask&) = delete;

  private:
    void watch() {
        std::unique_lock lock(mutex_);
        while (!wake_.wait_for(lock, period_, [this] { return stop_; })) {
            lock.unlock();
            task_();
            lock.lock();
        }
    }

    std::chrono::milliseconds period_;
    std::function<void()> task_;
    std::mutex mutex_;
    std::condition_variable wake_;
    bool stop_ = false;
    std::thread thread_;
};

}  // namespace tapline
