// Locks a file whose readers briefly take a shared lock to learn whether its writer is alive.
#pragma once

#include <chrono>
#include <thread>

#include <sys/file.h>

namespace tapline {

/// Returns false at once if another writer has the lock, and after `patience` if readers keep it.
[[nodiscard]] inline bool lock_exclusively(
    int descriptor, std::chrono::milliseconds patience = std::chrono::seconds(5)
) {
    constexpr std::chrono::milliseconds pause{5};
    while (::flock(descriptor, LOCK_EX | LOCK_NB) != 0) {
        if (patience < pause || ::flock(descriptor, LOCK_SH | LOCK_NB) != 0) {
            return false;
        }
        ::flock(descriptor, LOCK_UN);
        std::this_thread::sleep_for(pause);
        patience -= pause;
    }
    return true;
}

}  // namespace tapline
