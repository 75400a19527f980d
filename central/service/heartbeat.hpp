// Notifies systemd's watchdog only while `serve` makes progress. Private to central/cli.
#pragma once

#include <boost/asio/io_context.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>

#include "common/system/notify.hpp"

namespace tapline::cli {

class Heartbeat {
  public:
    /// They outlive this.
    Heartbeat(
        boost::asio::io_context& io, boost::asio::thread_pool& parsers, const Notifier& notifier
    );

    /// Each beat has gone through the thread of the sockets and the one that reads batches. Does
    /// nothing when systemd doesn't watch.
    void start();
    void stop();

  private:
    boost::asio::io_context& io_;
    boost::asio::thread_pool& parsers_;
    const Notifier& notifier_;
    boost::asio::steady_timer pause_;
    bool stopped_ = false;
};

}  // namespace tapline::cli
