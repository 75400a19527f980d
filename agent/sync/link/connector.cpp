#include "agent/sync/link/connector.hpp"

#include <algorithm>
#include <array>
#include <list>
#include <optional>

#include <boost/asio/redirect_error.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/use_awaitable.hpp>

namespace asio = boost::asio;

namespace tapline::sync {

namespace {

constexpr std::chrono::milliseconds connection_attempt_delay{250};
constexpr std::size_t max_endpoints = 32;

}  // namespace

Endpoints connection_order(const Endpoints& resolved) {
    std::array<Endpoints, 2> families;
    for (const auto& endpoint : resolved) {
        families.at(endpoint.protocol() == resolved.front().protocol() ? 0 : 1).push_back(endpoint);
    }
    Endpoints ordered;
    for (std::size_t i = 0; i < resolved.size(); ++i) {
        for (const auto& family : families) {
            if (i < family.size() && ordered.size() < max_endpoints) {
                ordered.push_back(family[i]);
            }
        }
    }
    return ordered;
}

struct Connector::Attempts {
    explicit Attempts(const asio::any_io_executor& executor) : timer(executor) {}

    asio::steady_timer timer;  ///< cancelled whenever an attempt ends
    std::list<asio::ip::tcp::socket> sockets;
    std::optional<asio::ip::tcp::socket> connected;
    std::size_t failures = 0;
    boost::system::error_code last_failure = asio::error::host_not_found;
    bool cancelled = false;
    bool has_alternatives = false;
};

Connector::Connector(const asio::any_io_executor& executor)
    : attempts_(std::make_shared<Attempts>(executor)) {}

void Connector::cancel() {
    attempts_->cancelled = true;
    attempts_->timer.cancel();
    for (auto& socket : attempts_->sockets) {
        boost::system::error_code ignored;
        socket.close(ignored);
    }
}

bool Connector::has_alternatives() const noexcept {
    return attempts_->has_alternatives;
}

void Connector::start_attempt(const asio::ip::tcp::endpoint& endpoint) {
    auto& socket = attempts_->sockets.emplace_back(attempts_->timer.get_executor());
    auto finish = [attempts = attempts_, &socket](const boost::system::error_code& failure) {
        if (failure) {
            ++attempts->failures;
            attempts->last_failure = failure;
        } else if (!attempts->connected) {
            attempts->connected = std::move(socket);
        }
        attempts->timer.cancel();
    };
    socket.async_connect(endpoint, std::move(finish));
}

asio::awaitable<Connector::Result> Connector::connect(
    Endpoints endpoints, std::chrono::milliseconds timeout
) {
    Attempts& attempts = *attempts_;
    attempts.has_alternatives =
        endpoints.size() > 2 ||
        (endpoints.size() == 2 && endpoints[0].protocol() == endpoints[1].protocol());
    auto now = std::chrono::steady_clock::now();
    const auto until = now + timeout;
    // A short timeout must still leave time for the last address.
    const auto delay =
        std::min(connection_attempt_delay, timeout / static_cast<int>(endpoints.size() + 1));
    boost::system::error_code woken;
    auto token = asio::redirect_error(asio::use_awaitable, woken);
    const auto all_failed = [&] { return attempts.failures == endpoints.size(); };
    while (!attempts.connected && !attempts.cancelled && !all_failed() && now < until) {
        const bool untried = attempts.sockets.size() < endpoints.size();
        if (untried) {
            start_attempt(endpoints[attempts.sockets.size()]);
        }
        attempts.timer.expires_at(untried ? std::min(now + delay, until) : until);
        co_await attempts.timer.async_wait(token);
        now = std::chrono::steady_clock::now();
    }
    if (attempts.cancelled) {
        co_return std::unexpected("wasn't reached: the attempt was cancelled");
    }
    cancel();
    if (attempts.connected) {
        co_return std::move(*attempts.connected);
    }
    if (!all_failed()) {
        attempts.last_failure = asio::error::timed_out;
    }
    co_return std::unexpected("can't be reached: " + attempts.last_failure.message());
}

asio::awaitable<Connector::Result> Connector::connect(
    std::string host, std::string port, std::chrono::milliseconds timeout
) {
    Endpoints endpoints;
    boost::system::error_code failure;
    const auto literal = asio::ip::make_address(host, failure);
    if (!failure) {
        endpoints.emplace_back(literal, static_cast<std::uint16_t>(std::stoi(port)));
    } else {
        // Asio resolves on a thread of its own, which an agent with a literal address never starts.
        asio::ip::tcp::resolver resolver(attempts_->timer.get_executor());
        auto token = asio::redirect_error(asio::use_awaitable, failure);
        const auto found = co_await resolver.async_resolve(host, port, token);
        if (failure) {
            co_return std::unexpected("can't be resolved: " + failure.message());
        }
        endpoints = connection_order(Endpoints(found.begin(), found.end()));
    }
    co_return co_await connect(std::move(endpoints), timeout);
}

}  // namespace tapline::sync
