#include "agent/endpoint/backend_client.hpp"

#include <boost/asio/ssl/context.hpp>
#include <boost/asio/ssl/host_name_verification.hpp>

#include "common/strings.hpp"

namespace asio = boost::asio;

namespace tapline::endpoint {

namespace {

constexpr std::chrono::seconds backend_connect_timeout{5};
/// The backend closes a connection after 5 idle seconds, and a request must not race with that.
constexpr std::chrono::seconds max_idle{4};
/// Early releases of the tap download the list of all guests.
constexpr std::size_t max_response_bytes = std::size_t{8} * 1024 * 1024;

/// RFC 9110, 7.6.1.
void remove_connection_headers(http::Headers& headers) {
    for (const auto& name : split_at(http::find(headers, "Connection"), ',')) {
        remove_header(headers, trimmed(name));
    }
    for (const char* name :
         {"Connection", "Keep-Alive", "Proxy-Connection", "TE", "Transfer-Encoding", "Upgrade"}) {
        remove_header(headers, name);
    }
}

TlsContext system_trust(const std::string& host) {
    auto context = std::make_shared<asio::ssl::context>(asio::ssl::context::tls_client);
    SSL_CTX_set_min_proto_version(context->native_handle(), TLS1_2_VERSION);
    context->set_default_verify_paths();
    context->set_verify_mode(asio::ssl::verify_peer);
    context->set_verify_callback(asio::ssl::host_name_verification(host));
    return context;
}

}  // namespace

void remove_header(http::Headers& headers, std::string_view name) {
    const std::string wanted = lower_case(name);
    std::erase_if(headers, [&](const http::Header& header) {
        return lower_case(header.name) == wanted;
    });
}

BackendClient::BackendClient(BackendUrl url, const Clock& clock)
    : url_(std::move(url)), clock_(clock), tls_(url_.tls ? system_trust(url_.host) : nullptr) {}

std::unique_ptr<sync::HttpsTransport> BackendClient::acquire() {
    const MonoTime now = clock_.now_mono();
    std::erase_if(idle_, [&](const IdleConnection& idle) { return now - idle.since > max_idle; });
    if (!idle_.empty()) {
        auto transport = std::move(idle_.back().transport);
        idle_.pop_back();
        return transport;
    }
    sync::TransportLimits limits;
    limits.max_answer_bytes = max_response_bytes;
    limits.connect = backend_connect_timeout;
    limits.min_bytes_per_s = 0;
    sync::TransportTrust trust;
    trust.context = tls_;
    const sync::CentralAddress address{url_.tls, url_.host, url_.port};
    return std::make_unique<sync::HttpsTransport>(address, limits, trust);
}

asio::awaitable<http::Response> BackendClient::forward(
    http::Request request, std::chrono::seconds deadline
) {
    remove_connection_headers(request.headers);
    remove_header(request.headers, "Expect");  // The body has already arrived.
    remove_header(request.headers, "Host");
    request.headers.insert(request.headers.begin(), {"Host", url_.authority});
    request.target = url_.path_prefix + request.target;
    auto transport = acquire();
    http::Response response = co_await transport->send(std::move(request), deadline);
    idle_.push_back({std::move(transport), clock_.now_mono()});
    remove_connection_headers(response.headers);
    co_return response;
}

}  // namespace tapline::endpoint
