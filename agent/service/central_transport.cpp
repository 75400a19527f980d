#include "agent/service/central_transport.hpp"

#include <fmt/format.h>

#include "common/error.hpp"

namespace asio = boost::asio;

namespace tapline::service {

CentralTransport::CentralTransport(
    const sync::CentralAddress& central, sync::TransportTrust trust, identity::Renewer* renewer
)
    : trust_(std::move(trust)),
      renewer_(renewer),
      https_(std::in_place, central, sync::TransportLimits{}, trust_) {}

asio::awaitable<http::Response> CentralTransport::send(
    http::Request request, std::chrono::milliseconds deadline
) {
    if (renewer_ != nullptr && renewer_->address() != url_) {
        https_.emplace(
            sync::parse_central_url(renewer_->address()), sync::TransportLimits{}, trust_
        );
        url_ = renewer_->address();
    }
    try {
        http::Response response = co_await https_->send(std::move(request), deadline);
        note_request(true);
        co_return response;
    } catch (const Error&) {
        note_request(false);
        throw;
    }
}

void CentralTransport::note_request(bool answered) {
    if (renewer_ != nullptr && renewer_->address() == url_) {
        renewer_->note_request(answered);
    }
}

asio::awaitable<void> probe_central(std::string url, sync::TransportTrust trust) {
    constexpr std::chrono::seconds deadline{30};
    sync::HttpsTransport transport(sync::parse_central_url(url), {}, std::move(trust));
    http::Request request("GET", "/readyz");
    const http::Response response = co_await transport.send(std::move(request), deadline);
    if (response.status != 200) {
        throw Error(
            ErrorKind::unreachable,
            "not_ready",
            fmt::format("it answered /readyz with {}", response.status)
        );
    }
}

}  // namespace tapline::service
