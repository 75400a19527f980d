// Reports that the wall clock was set, without polling it (timerfd_create(2)).
#pragma once

#include <functional>

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>

namespace tapline::sync {

class ClockStepAlarm {
  public:
    /// Calls the handler on the executor after each step, until stop().
    ClockStepAlarm(const boost::asio::any_io_executor& executor, std::function<void()> handler);
    ClockStepAlarm(const ClockStepAlarm&) = delete;
    ClockStepAlarm& operator=(const ClockStepAlarm&) = delete;

    /// False if the kernel refused the timer.
    [[nodiscard]] bool is_armed() const { return timer_.is_open(); }

    void stop();

  private:
    void arm();

    boost::asio::posix::stream_descriptor timer_;
    std::function<void()> handler_;
};

}  // namespace tapline::sync
