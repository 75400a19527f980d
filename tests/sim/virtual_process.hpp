// The clocks and the entropy that tapline reads from the system without a seam, taken from the
// simulation instead. The linker redirects those calls (--wrap in CMakeLists.txt), so libraries
// and other threads keep the real ones.
#pragma once

#include <chrono>
#include <cstdint>
#include <random>

#include "common/system/clock.hpp"

namespace tapline::test {

/// Applies to the thread that creates it, for as long as it lives.
class VirtualProcess {
  public:
    VirtualProcess(const Clock& clock, std::uint64_t seed);
    ~VirtualProcess();
    VirtualProcess(const VirtualProcess&) = delete;
    VirtualProcess& operator=(const VirtualProcess&) = delete;

    [[nodiscard]] std::chrono::nanoseconds since_1970() const;
    [[nodiscard]] std::chrono::steady_clock::time_point steady_now() const;

    /// Returns at once, but lets a loop that polls reach its deadline.
    void sleep(std::chrono::nanoseconds time) { slept_ += time; }

    [[nodiscard]] std::uint64_t random() { return random_(); }

  private:
    const Clock& clock_;
    std::mt19937_64 random_;
    std::chrono::nanoseconds slept_{0};
};

/// Suspends the thread's VirtualProcess, in order to wait for another process.
class RealTime {
  public:
    RealTime();
    ~RealTime();
    RealTime(const RealTime&) = delete;
    RealTime& operator=(const RealTime&) = delete;

  private:
    VirtualProcess* suspended_;
};

}  // namespace tapline::test
