// A file lock in the state directory that tells whether a central serves on this machine. It needs
// neither the database nor a clock, and the kernel releases it however the process ends.
#pragma once

#include <chrono>
#include <filesystem>

#include "common/system/file_descriptor.hpp"

namespace tapline::alerts {

/// Without a writable directory, every function returns false.
class ServingLock {
  public:
    explicit ServingLock(std::filesystem::path directory) : directory_(std::move(directory)) {}

    /// Tells the timer that a central is meant to run here. It is silent until the file exists.
    void create() { static_cast<void>(open(true)); }

    // Both keep the lock until this object is destroyed.
    /// Fails while another process announces an outage.
    [[nodiscard]] bool try_lock_for_serving();
    /// Fails while another process serves or announces.
    [[nodiscard]] bool try_lock_for_announcing();

    /// Returns false as soon as another process has the lock, or if the file doesn't exist.
    [[nodiscard]] bool stays_free_for(std::chrono::milliseconds patience);

  private:
    [[nodiscard]] bool open(bool may_create);

    std::filesystem::path directory_;
    FileDescriptor file_;
};

}  // namespace tapline::alerts
