// The endpoint's HTTP server. It closes each connection after one answer, so the tap never holds a
// connection that a restart would break: its next call waits in systemd's socket instead.
#pragma once

#include <cstddef>
#include <list>
#include <memory>

#include <boost/asio/ip/tcp.hpp>

#include "agent/endpoint/routes.hpp"
#include "common/config.hpp"

namespace tapline {
class HttpStream;
}

namespace tapline::endpoint {

/// Takes the socket that systemd passes (sd_listen_fds(3)), or else binds the configured address.
/// Throws Error{usage, "endpoint_listen"}, also if systemd's socket isn't on loopback.
[[nodiscard]] boost::asio::ip::tcp::acceptor open_listener(
    const boost::asio::any_io_executor& executor,
    const Settings& settings,
    const Environment& environment
);

class Server {
  public:
    Server(boost::asio::ip::tcp::acceptor listener, Routes& routes, Clock& clock);

    /// Never returns.
    [[nodiscard]] boost::asio::awaitable<void> accept_connections();

    [[nodiscard]] bool idle() const noexcept { return connections_ == 0; }

  private:
    void admit(boost::asio::ip::tcp::socket socket);
    [[nodiscard]] boost::asio::awaitable<void> serve(std::shared_ptr<HttpStream> stream);

    boost::asio::ip::tcp::acceptor listener_;
    Routes& routes_;
    Clock& clock_;
    std::size_t connections_ = 0;
    std::list<HttpStream*> incomplete_;  ///< connections without a valid request, oldest first
};

}  // namespace tapline::endpoint
