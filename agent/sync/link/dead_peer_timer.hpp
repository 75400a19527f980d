// Tells a dead link from a slow one while a large request waits in the kernel's buffer.
#pragma once

#include <chrono>
#include <memory>

#include <boost/asio/ip/tcp.hpp>

namespace tapline::sync {

/// While it exists, shuts the socket down if the peer owes a TCP acknowledgement and has sent none
/// for `timeout`. TCP_USER_TIMEOUT would also give up on a live peer whose window is closed, such
/// as a proxy in front of a slow uplink. The socket must outlive this object.
class DeadPeerTimer {
  public:
    DeadPeerTimer(boost::asio::ip::tcp::socket& socket, std::chrono::milliseconds timeout);

    [[nodiscard]] bool expired() const noexcept;

  private:
    struct Probe;
    static void check_after(const std::shared_ptr<Probe>& probe, std::chrono::milliseconds delay);

    std::shared_ptr<Probe> probe_;
};

}  // namespace tapline::sync
