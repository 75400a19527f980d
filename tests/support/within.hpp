// Waiting for another thread, with a limit.
#pragma once

#include <chrono>
#include <thread>

namespace tapline::test {

/// Whether the check became true in that time.
template <typename Check>
bool within(std::chrono::milliseconds patience, Check check) {
    const auto until = std::chrono::steady_clock::now() + patience;
    while (!check()) {
        if (std::chrono::steady_clock::now() > until) {
            return false;
        }
        std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    return true;
}

}  // namespace tapline::test
