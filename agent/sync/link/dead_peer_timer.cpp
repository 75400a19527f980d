#include "agent/sync/link/dead_peer_timer.hpp"

#include <sys/socket.h>

#include <boost/asio/steady_timer.hpp>
#include <netinet/tcp.h>

namespace tapline::sync {

namespace {

constexpr std::chrono::seconds dead_peer_check_interval{1};

bool is_peer_dead(int socket, std::chrono::milliseconds timeout) {
    tcp_info info{};
    socklen_t size = sizeof info;
    if (::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) {
        return false;
    }
    // The answer to a single window probe may still be on its way.
    const bool owes_ack = info.tcpi_unacked > 0 || info.tcpi_probes > 1;
    return owes_ack && std::chrono::milliseconds(info.tcpi_last_ack_recv) >= timeout;
}

}  // namespace

struct DeadPeerTimer::Probe {
    Probe(boost::asio::ip::tcp::socket& watched, std::chrono::milliseconds limit)
        : socket(watched), timer(watched.get_executor()), timeout(limit) {}

    boost::asio::ip::tcp::socket& socket;
    boost::asio::steady_timer timer;
    std::chrono::milliseconds timeout;
    bool expired = false;
};

DeadPeerTimer::DeadPeerTimer(
    boost::asio::ip::tcp::socket& socket, std::chrono::milliseconds timeout
)
    : probe_(std::make_shared<Probe>(socket, timeout)) {
    check_after(probe_, timeout);
}

bool DeadPeerTimer::expired() const noexcept {
    return probe_->expired;
}

void DeadPeerTimer::check_after(
    const std::shared_ptr<Probe>& probe, std::chrono::milliseconds delay
) {
    probe->timer.expires_after(delay);
    probe->timer.async_wait([weak = std::weak_ptr(probe)](const boost::system::error_code&) {
        const auto live = weak.lock();
        if (!live) {
            return;
        }
        live->expired = is_peer_dead(live->socket.native_handle(), live->timeout);
        if (live->expired) {
            ::shutdown(live->socket.native_handle(), SHUT_RDWR);
        } else {
            check_after(live, dead_peer_check_interval);
        }
    });
}

}  // namespace tapline::sync
