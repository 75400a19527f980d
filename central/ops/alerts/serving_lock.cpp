#include "central/ops/alerts/serving_lock.hpp"

#include <thread>

#include <fcntl.h>
#include <sys/file.h>

namespace tapline::alerts {

bool ServingLock::open(bool may_create) {
    if (!file_ && !directory_.empty()) {
        const int flags = O_RDWR | O_CLOEXEC | (may_create ? O_CREAT : 0);
        file_.reset(::open((directory_ / "serve.lock").c_str(), flags, 0600));
    }
    return static_cast<bool>(file_);
}

bool ServingLock::try_lock_for_serving() {
    return open(true) && ::flock(file_.get(), LOCK_SH | LOCK_NB) == 0;
}

bool ServingLock::try_lock_for_announcing() {
    return open(true) && ::flock(file_.get(), LOCK_EX | LOCK_NB) == 0;
}

bool ServingLock::stays_free_for(std::chrono::milliseconds patience) {
    constexpr std::chrono::milliseconds pause{200};
    for (; open(false) && try_lock_for_announcing(); patience -= pause) {
        ::flock(file_.get(), LOCK_UN);
        if (patience < pause) {
            return true;
        }
        std::this_thread::sleep_for(pause);
    }
    return false;
}

}  // namespace tapline::alerts
