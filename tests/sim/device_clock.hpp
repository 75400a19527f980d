// The clock of one device over the simulation's: it may be wrong, and begins anew with each boot.
#pragma once

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "agent/sync/this_boot.hpp"
#include "tests/sim/sim_clock.hpp"

namespace tapline::test {

class DeviceClock final : public Clock {
  public:
    DeviceClock(SimClock& world, int device) : world_(world), device_(device) { boot({}, true); }

    [[nodiscard]] UtcTime now_utc() const override { return world_.now_utc() + ahead_ + drift(); }

    [[nodiscard]] MonoTime now_mono() const override {
        return MonoTime(boot_duration + (world_.now_mono() - booted_) + drift());
    }

    [[nodiscard]] boost::asio::awaitable<void> sleep(std::chrono::milliseconds duration) override {
        return world_.sleep(duration);
    }

    /// What its kernel would say; this outlives who asks.
    [[nodiscard]] sync::ThisBoot this_boot() const {
        return {[this] { return boot_id_; }, [this] { return synchronized_; }};
    }

    void boot(std::chrono::milliseconds ahead, bool synchronized) {
        boot_id_ = fmt::format("00000000-0000-4000-9000-{:06x}{:06x}", device_, ++boots_);
        booted_ = world_.now_mono();
        ahead_ = ahead;
        synchronized_ = false;
        if (synchronized) {
            set_right();
        }
    }

    [[nodiscard]] int boots() const noexcept { return boots_; }

    /// From now on the device never finds a time server, and its crystal runs fast.
    void remove_time_server() {
        has_time_server_ = false;
        boot(to_1970(), false);
    }

    /// From now on its time server is wrong, which the kernel can't know.
    void use_wrong_time_server(std::chrono::milliseconds error) {
        server_error_ = error;
        set_right();
    }

    /// Somebody set the wall clock. Linux takes no time before 1970, and sets STA_UNSYNC.
    void step(std::chrono::milliseconds delta) {
        ahead_ = std::max(ahead_ + delta, to_1970());
        synchronized_ = false;
    }

    /// NTP: from now on it agrees with its time server, if it has one.
    void set_right() {
        if (has_time_server_) {
            ahead_ = server_error_;
            synchronized_ = true;
        }
    }

    /// A board without an RTC starts in 1970.
    [[nodiscard]] std::chrono::milliseconds to_1970() const {
        return -world_.now_utc().time_since_epoch();
    }

  private:
    static constexpr std::chrono::seconds boot_duration{20};
    static constexpr int drift_ppm = 50;

    [[nodiscard]] std::chrono::milliseconds drift() const {
        return (world_.now_mono() - booted_) * (has_time_server_ ? 0 : drift_ppm) / 1'000'000;
    }

    SimClock& world_;
    int device_;
    int boots_ = 0;
    std::string boot_id_;
    std::chrono::milliseconds ahead_{};
    bool synchronized_ = true;
    MonoTime booted_;
    bool has_time_server_ = true;
    std::chrono::milliseconds server_error_{};
};

}  // namespace tapline::test
