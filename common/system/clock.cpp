#include "common/system/clock.hpp"

#include <fstream>

#include <sys/timex.h>

#include <boost/asio/redirect_error.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <fmt/format.h>

namespace tapline {

UtcTime SystemClock::now_utc() const {
    return std::chrono::floor<std::chrono::milliseconds>(std::chrono::system_clock::now());
}

MonoTime SystemClock::now_mono() const {
    return std::chrono::time_point_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now()
    );
}

boost::asio::awaitable<void> SystemClock::sleep(std::chrono::milliseconds duration) {
    auto executor = co_await boost::asio::this_coro::executor;
    boost::asio::steady_timer timer(executor, duration);
    boost::system::error_code cancelled;
    auto token = boost::asio::redirect_error(boost::asio::use_awaitable, cancelled);
    co_await timer.async_wait(token);
}

const Clock& system_clock() noexcept {
    static const SystemClock clock;
    return clock;
}

std::string boot_id() {
    // Every batch names the boot, and a process lives in only one.
    thread_local std::string id;
    if (id.empty()) {
        std::ifstream file("/proc/sys/kernel/random/boot_id");
        std::getline(file, id);
    }
    return id;
}

bool clock_synchronized() noexcept {
    timex state{};
    const int verdict = ::adjtimex(&state);
    return verdict >= 0 && (state.status & STA_UNSYNC) == 0;
}

std::string format_utc(UtcTime time) {
    const auto day = std::chrono::floor<std::chrono::days>(time);
    const std::chrono::year_month_day date(day);
    const std::chrono::hh_mm_ss clock(time - day);
    return fmt::format(
        "{:04}-{:02}-{:02}T{:02}:{:02}:{:02}.{:03}Z",
        static_cast<int>(date.year()),
        static_cast<unsigned>(date.month()),
        static_cast<unsigned>(date.day()),
        clock.hours().count(),
        clock.minutes().count(),
        clock.seconds().count(),
        clock.subseconds().count()
    );
}

}  // namespace tapline
