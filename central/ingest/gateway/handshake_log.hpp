// Words failed TLS handshakes for the log. Anybody can cause them, so the lines are rate-limited.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include <boost/system/error_code.hpp>

#include "central/ingest/gateway/tally.hpp"

namespace tapline::gateway {

/// Tells `rejected` from `broken` by the client's TLS alert.
[[nodiscard]] HandshakeFault handshake_fault_of(const boost::system::error_code& failure);

class HandshakeLog {
  public:
    using Time = std::chrono::steady_clock::time_point;

    /// Returns at most one line a minute for each kind of fault, so that a port scanner can't hide
    /// devices that reject the certificate. Silent connections are usually health checks and get
    /// no line.
    [[nodiscard]] std::optional<std::string> record(
        HandshakeFault fault, const std::string& address, const std::string& detail, Time now
    );

  private:
    struct Window {
        Time end = Time::min();
        std::uint64_t suppressed = 0;
    };

    std::array<Window, handshake_fault_names.size()> windows_{};
};

}  // namespace tapline::gateway
