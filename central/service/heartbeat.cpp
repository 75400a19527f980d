#include "central/service/heartbeat.hpp"

#include <boost/asio/post.hpp>

namespace asio = boost::asio;

namespace tapline::cli {

Heartbeat::Heartbeat(asio::io_context& io, asio::thread_pool& parsers, const Notifier& notifier)
    : io_(io), parsers_(parsers), notifier_(notifier), pause_(io) {}

void Heartbeat::start() {
    const auto period = notifier_.watchdog_period();
    if (!period || stopped_) {
        return;
    }
    pause_.expires_after(*period);
    pause_.async_wait([this](const boost::system::error_code& cancelled) {
        if (cancelled || stopped_) {
            return;
        }
        asio::post(parsers_, [this] {
            asio::post(io_, [this] {
                notifier_.alive();
                start();
            });
        });
    });
}

void Heartbeat::stop() {
    stopped_ = true;
    pause_.cancel();
}

}  // namespace tapline::cli
