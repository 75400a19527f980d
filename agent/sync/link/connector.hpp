// Opens a TCP connection to whichever address of a host answers first (RFC 8305, Happy Eyeballs).
#pragma once

#include <chrono>
#include <expected>
#include <memory>
#include <string>
#include <vector>

#include <boost/asio/awaitable.hpp>
#include <boost/asio/ip/tcp.hpp>

namespace tapline::sync {

using Endpoints = std::vector<boost::asio::ip::tcp::endpoint>;

/// Alternates IPv6 and IPv4, starting with the resolver's first choice, and keeps at most 32.
[[nodiscard]] Endpoints connection_order(const Endpoints& resolved);

/// Makes one connection, on one thread.
class Connector {
  public:
    /// A socket, or the reason for its absence, worded to follow the host's name.
    using Result = std::expected<boost::asio::ip::tcp::socket, std::string>;

    explicit Connector(const boost::asio::any_io_executor& executor);

    /// The timeout starts after the name lookup, which has the limits of resolv.conf.
    [[nodiscard]] boost::asio::awaitable<Result> connect(
        std::string host, std::string port, std::chrono::milliseconds timeout
    );
    /// Starts an attempt every 250 ms, or as soon as one fails, and leaves earlier ones running.
    [[nodiscard]] boost::asio::awaitable<Result> connect(
        Endpoints endpoints, std::chrono::milliseconds timeout
    );

    /// Makes connect() fail now, or after a name lookup in progress.
    void cancel();

    /// Whether the name has several addresses of one family, which suggests several machines.
    [[nodiscard]] bool has_alternatives() const noexcept;

  private:
    struct Attempts;
    void start_attempt(const boost::asio::ip::tcp::endpoint& endpoint);

    std::shared_ptr<Attempts> attempts_;  ///< shared with handlers that may outlive this object
};

}  // namespace tapline::sync
