// The service's connection to central. It follows the device's identity to a new address.
#pragma once

#include <optional>
#include <string>

#include "agent/identity/renewer.hpp"
#include "agent/sync/link/https_transport.hpp"

namespace tapline::service {

/// For one request at a time.
class CentralTransport final : public sync::Transport {
  public:
    /// `renewer` outlives this. If it is null, the address stays `central`.
    CentralTransport(
        const sync::CentralAddress& central, sync::TransportTrust trust, identity::Renewer* renewer
    );

    [[nodiscard]] boost::asio::awaitable<http::Response> send(
        http::Request request, std::chrono::milliseconds deadline
    ) override;

    void abandon() override { https_->abandon(); }

  private:
    void note_request(bool answered);

    sync::TransportTrust trust_;
    identity::Renewer* renewer_;
    std::string url_;
    std::optional<sync::HttpsTransport> https_;
};

/// Throws Error unless the server at `url` proves to be central and can reach its database.
[[nodiscard]] boost::asio::awaitable<void> probe_central(
    std::string url, sync::TransportTrust trust
);

}  // namespace tapline::service
