// Forwards requests to the bar's backend. Each request in flight has its own connection, so the
// emergency-stop poll never queues behind another call.
#pragma once

#include <chrono>
#include <memory>
#include <string_view>
#include <vector>

#include "agent/endpoint/settings.hpp"
#include "agent/sync/link/https_transport.hpp"
#include "common/system/clock.hpp"

namespace tapline::endpoint {

/// Longer than any timeout of the tap, so that the tap decides when to give up.
inline constexpr std::chrono::seconds backend_deadline{12};
/// The tap waits no longer than this for an authorisation.
inline constexpr std::chrono::seconds probe_deadline{5};
/// After a later failure of an authorisation, the tap has no time to wait for a probe.
inline constexpr std::chrono::seconds quick_failure{1};

void remove_header(http::Headers& headers, std::string_view name);

class BackendClient {
  public:
    /// An https backend is verified against the system's certificate authorities.
    BackendClient(BackendUrl url, const Clock& clock);

    /// Changes only Host and the headers that describe one connection. Throws Error{unreachable}.
    [[nodiscard]] boost::asio::awaitable<http::Response> forward(
        http::Request request, std::chrono::seconds deadline = backend_deadline
    );

  private:
    struct IdleConnection {
        std::unique_ptr<sync::HttpsTransport> transport;
        MonoTime since;
    };

    [[nodiscard]] std::unique_ptr<sync::HttpsTransport> acquire();

    BackendUrl url_;
    const Clock& clock_;
    TlsContext tls_;
    std::vector<IdleConnection> idle_;  ///< at most as many as were in flight at once
};

}  // namespace tapline::endpoint
