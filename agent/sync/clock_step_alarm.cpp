#include "agent/sync/clock_step_alarm.hpp"

#include <cerrno>
#include <ctime>
#include <limits>
#include <utility>

#include <sys/timerfd.h>

namespace tapline::sync {

ClockStepAlarm::ClockStepAlarm(
    const boost::asio::any_io_executor& executor, std::function<void()> handler
)
    : timer_(executor), handler_(std::move(handler)) {
    const int descriptor = ::timerfd_create(CLOCK_REALTIME, TFD_NONBLOCK | TFD_CLOEXEC);
    if (descriptor >= 0) {
        timer_.assign(descriptor);
        arm();
    }
}

void ClockStepAlarm::stop() {
    boost::system::error_code ignored;
    timer_.close(ignored);
}

void ClockStepAlarm::arm() {
    itimerspec never{};
    never.it_value.tv_sec = std::numeric_limits<std::time_t>::max();
    const int flags = TFD_TIMER_ABSTIME | TFD_TIMER_CANCEL_ON_SET;
    // After a step the call reports ECANCELED, although it has armed the timer again.
    if (::timerfd_settime(timer_.native_handle(), flags, &never, nullptr) != 0 &&
        errno != ECANCELED) {
        stop();
        return;
    }
    timer_.async_wait(
        boost::asio::posix::descriptor_base::wait_read,
        [this](const boost::system::error_code& failure) {
            if (!failure && is_armed()) {
                arm();
                handler_();
            }
        }
    );
}

}  // namespace tapline::sync
