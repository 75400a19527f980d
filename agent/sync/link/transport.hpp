// The second seam for tests: how a request of the agent reaches central.
#pragma once

#include <chrono>
#include <string>

#include <boost/asio/awaitable.hpp>

#include "common/error.hpp"
#include "common/net/http.hpp"

namespace tapline::sync {

/// The most that a slow transfer can add to a request's deadline.
inline constexpr std::chrono::minutes max_transfer_time{5};

/// Whether a peer answered, but the TLS handshake or the proxy's tunnel was rejected. Such an
/// attempt costs traffic, and the next one will probably fail too.
[[nodiscard]] bool is_handshake_failure(const Error& failure);

/// One request and its answer. Throws Error{unreachable} when no whole answer came within the
/// deadline: nothing is known then about whether central acted on it, and only the syncer retries.
class Transport {
  public:
    Transport() = default;
    virtual ~Transport() = default;
    Transport(const Transport&) = delete;
    Transport& operator=(const Transport&) = delete;

    [[nodiscard]] virtual boost::asio::awaitable<http::Response> send(
        http::Request request, std::chrono::milliseconds deadline
    ) = 0;

    /// Makes a request in flight fail now instead of at its deadline.
    virtual void abandon() = 0;
};

}  // namespace tapline::sync
