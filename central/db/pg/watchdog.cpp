#include "central/db/pg/watchdog.hpp"

namespace tapline::pg {

namespace {

constexpr std::chrono::milliseconds watchdog_period{500};
constexpr std::chrono::milliseconds first_probe_after{900};

}  // namespace

Watchdog::Call::Call(Watchdog& watchdog) : watchdog_(watchdog) {
    const std::lock_guard lock(watchdog_.mutex_);
    ++watchdog_.open_calls_;
    watchdog_.call_started_ = std::chrono::steady_clock::now();
}

Watchdog::Call::~Call() {
    const std::lock_guard lock(watchdog_.mutex_);
    --watchdog_.open_calls_;
}

Watchdog::Watchdog(const libpq::Handle& handle, const Deadlines& limits)
    : handle_(handle), limits_(limits), thread_(watchdog_period, [this] { check(); }) {}

void Watchdog::watch(const ProbeTarget& target) {
    const std::lock_guard lock(mutex_);
    target_ = target;
}

std::optional<Verdict> Watchdog::verdict() const {
    const std::lock_guard lock(mutex_);
    return verdict_;
}

void Watchdog::check() {
    std::unique_lock lock(mutex_);
    const Time call = call_started_;
    const auto waited = std::chrono::steady_clock::now() - call;
    if (open_calls_ == 0 || waited < first_probe_after) {
        return;
    }
    Verdict found = Verdict::keep_waiting;
    if (target_ ? limits_.statement && waited > *limits_.statement * 2 : waited > limits_.silence) {
        found = Verdict::overdue;
    } else if (target_) {
        if (std::exchange(probed_call_, call) != call) {
            probe_.emplace(*target_, limits_);
        }
        lock.unlock();
        found = probe_->check();
        lock.lock();
    }
    if (found == Verdict::keep_waiting || open_calls_ == 0 || call_started_ != call) {
        return;
    }
    if (found == Verdict::standby_overdue) {
        // No server setting limits this wait, and disconnecting would leave the backend waiting
        // with its locks. The mutex keeps the cancel from hitting the next call.
        handle_.cancel();
        return;
    }
    verdict_ = found;
    handle_.shut_down();
}

}  // namespace tapline::pg
