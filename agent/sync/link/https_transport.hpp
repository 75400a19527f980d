// The agent's HTTP/1.1 client: one connection, kept open between requests.
#pragma once

#include <chrono>
#include <expected>
#include <memory>
#include <string>

#include "agent/sync/link/credentials.hpp"
#include "agent/sync/link/proxy.hpp"
#include "agent/sync/link/transport.hpp"

namespace tapline::sync {

/// Where central is. Plain http serves the loopback only; https needs the device's identity.
struct CentralAddress {
    bool tls = false;
    std::string host;  ///< without brackets
    std::string port;
};

/// Splits "http[s]://HOST[:PORT]" of any server, or returns the reason why it can't be used.
[[nodiscard]] std::expected<CentralAddress, std::string> parse_origin(const std::string& url);

[[nodiscard]] bool is_loopback(const std::string& host);

/// "HOST:PORT", with brackets around an IPv6 address.
[[nodiscard]] std::string host_and_port(const std::string& host, const std::string& port);

/// "https://central.example:8443", "http://127.0.0.1:8080". Error{usage, "central_url"} for
/// anything else: another scheme, a path, a user, http to another host than the loopback.
[[nodiscard]] CentralAddress parse_central_url(const std::string& url);

struct TransportLimits {
    /// For the TCP connection. The tunnel and the handshake count against the request's deadline.
    std::chrono::milliseconds connect{10'000};
    /// So many bytes, sent or received, extend the deadline by a second. 0 keeps it fixed.
    std::size_t min_bytes_per_s = 500;
    /// A connection that was idle for longer is replaced, because a NAT may have forgotten it.
    std::chrono::milliseconds max_idle{120'000};
    /// An answer holds at most 500 items; anything larger isn't central.
    std::size_t max_answer_bytes = 1024 * 1024;
    std::size_t max_header_bytes = 16 * 1024;
};

/// For https: who we are, whether this device's clock can be relied on, and the proxy.
struct TransportTrust {
    CredentialSource credentials;
    std::function<bool()> dates_count;
    /// Takes the place of credentials for a server outside the fleet, and verifies it by itself.
    TlsContext context{};
    ProxySettings proxy{};
};

/// Retries nothing. A kept connection that central has closed meanwhile is replaced before the
/// request is written, and so is one that shows an older certificate; one that breaks later is the
/// syncer's business.
class HttpsTransport final : public Transport {
  public:
    explicit HttpsTransport(
        CentralAddress address, TransportLimits limits = {}, TransportTrust trust = {}
    );
    ~HttpsTransport() override;

    [[nodiscard]] boost::asio::awaitable<http::Response> send(
        http::Request request, std::chrono::milliseconds deadline
    ) override;

    /// Breaks the connection, so that a request in flight fails now instead of at its deadline.
    /// A name lookup isn't interrupted.
    void abandon() override;

  private:
    class Connection;
    [[nodiscard]] boost::asio::awaitable<void> connect(std::chrono::milliseconds deadline);

    [[nodiscard]] std::shared_ptr<const Credentials> credentials() const;

    CentralAddress address_;
    TransportLimits limits_;
    TransportTrust trust_;
    std::shared_ptr<Connection> connection_;  ///< between requests
    std::weak_ptr<Connection> latest_;        ///< also while a request owns it
};

}  // namespace tapline::sync
