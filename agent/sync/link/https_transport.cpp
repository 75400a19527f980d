#include "agent/sync/link/https_transport.hpp"

#include <algorithm>
#include <cerrno>

#include <sys/socket.h>

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/beast/http/parser.hpp>
#include <fmt/format.h>
#include <openssl/ssl.h>

#include "agent/sync/link/connector.hpp"
#include "agent/sync/link/dead_peer_timer.hpp"
#include "agent/sync/link/transport_errors.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/net/http_stream.hpp"
#include "common/net/url.hpp"
#include "common/strings.hpp"

namespace asio = boost::asio;
namespace beast = boost::beast;

namespace tapline::sync {

namespace {

constexpr int max_interim_responses = 16;
/// A machine that acknowledges nothing is left after this long if its name leads to others too.
constexpr std::chrono::milliseconds failover_timeout{10'000};

/// Somebody's password has no place in a log.
std::string without_user(const std::string& url) {
    const auto begin = url.find("://");
    const auto at = url.rfind('@');
    return begin == std::string::npos || at == std::string::npos || at < begin
               ? url
               : url.substr(0, begin + 3) + "…" + url.substr(at);
}

[[noreturn]] void refuse_url(const std::string& url, const std::string& why) {
    throw Error(
        ErrorKind::usage,
        "central_url",
        fmt::format(
            "the address of central, {}, can't be used: {}", printable(without_user(url)), why
        ),
        "use the form https://HOST:PORT"
    );
}

HttpStream::Request to_message(http::Request request, const CentralAddress& address) {
    HttpStream::Request message;
    message.method_string(request.method);
    message.target(request.target);
    message.version(11);
    if (http::find(request.headers, "Host").empty()) {
        message.set(beast::http::field::host, host_and_port(address.host, address.port));
    }
    for (const auto& header : request.headers) {
        message.insert(header.name, header.value);
    }
    message.body() = std::move(request.body);
    message.prepare_payload();
    return message;
}

http::Response from_message(HttpStream::Response message) {
    http::Response response(static_cast<int>(message.result_int()));
    for (const auto& field : message) {
        response.headers.push_back({std::string(field.name_string()), std::string(field.value())});
    }
    response.body = std::move(message.body());
    return response;
}

struct HttpExchange {
    boost::system::error_code failure;
    HttpStream::Response response;
    bool reusable = false;
};

}  // namespace

bool is_loopback(const std::string& host) {
    if (host == "localhost") {
        return true;
    }
    boost::system::error_code not_an_address;
    const auto address = asio::ip::make_address(host, not_an_address);
    return !not_an_address && address.is_loopback();
}

std::string host_and_port(const std::string& host, const std::string& port) {
    return (std::ranges::contains(host, ':') ? '[' + host + ']' : host) + ':' + port;
}

std::expected<CentralAddress, std::string> parse_origin(const std::string& url) {
    const bool tls = url.starts_with("https://");
    if (!tls && !url.starts_with("http://")) {
        return std::unexpected("it must start with https://");
    }
    const UrlParts parts = split_url(url);
    if (url.find_first_of("@ ") != std::string::npos ||
        (!parts.rest.empty() && parts.rest != "/")) {
        return std::unexpected("only a host and a port are expected");
    }
    if (parts.server.starts_with('[') && !parts.server.contains(']')) {
        return std::unexpected("the address has no closing ']'");
    }
    CentralAddress address{tls, parts.host, parts.port.value_or(tls ? "443" : "80")};
    const bool digits = !address.port.empty() && address.port.size() <= 5 &&
                        address.port.find_first_not_of("0123456789") == std::string::npos;
    if (!digits || std::stoi(address.port) < 1 || std::stoi(address.port) > 65'535) {
        return std::unexpected("the port must be a number from 1 to 65535");
    }
    if (address.host.empty()) {
        return std::unexpected("the host is missing");
    }
    return address;
}

CentralAddress parse_central_url(const std::string& url) {
    const auto address = parse_origin(url);
    if (!address) {
        refuse_url(url, address.error());
    }
    if (!address->tls && !is_loopback(address->host)) {
        refuse_url(url, "without TLS, only a loopback address such as 127.0.0.1 may be used");
    }
    return *address;
}

class HttpsTransport::Connection {
  public:
    Connection(
        const asio::any_io_executor& executor,
        const HttpsTransport& transport,
        std::shared_ptr<const Credentials> credentials,
        ServerCheck check
    )
        : address_(transport.address_),
          limits_(transport.limits_),
          credentials_(std::move(credentials)),
          check_(std::move(check)),
          context_(
              credentials_ ? make_client_context(*credentials_, check_) : transport.trust_.context
          ),
          connector_(executor),
          stream_(executor, nullptr) {}

    [[nodiscard]] const Credentials* credentials() const noexcept { return credentials_.get(); }

    /// False when it was idle too long, or the other side has closed it or sent something unasked.
    [[nodiscard]] bool usable() {
        char byte = 0;
        const auto seen = ::recv(socket().native_handle(), &byte, 1, MSG_PEEK | MSG_DONTWAIT);
        return seen < 0 && errno == EAGAIN && buffer_.size() == 0 &&
               std::chrono::steady_clock::now() - last_used_ < limits_.max_idle;
    }

    void abandon() {
        connector_.cancel();
        boost::system::error_code not_connected;
        socket().shutdown(asio::socket_base::shutdown_both, not_connected);
    }

    /// Starts the deadline of a request, which includes open() on a new connection.
    void set_deadline(std::chrono::milliseconds deadline) {
        deadline_ = deadline;
        // Sent bytes may still wait in the kernel or a proxy, so a long silence is no stall.
        const MinimumRate rate{
            limits_.min_bytes_per_s, deadline + max_transfer_time, max_transfer_time};
        stream_.expires_after(deadline, rate);
    }

    asio::awaitable<void> open(std::optional<Proxy> proxy);
    asio::awaitable<HttpExchange> exchange(HttpStream::Request request);

  private:
    asio::ip::tcp::socket& socket() noexcept { return stream_.tcp().socket(); }

    asio::awaitable<void> open_tunnel(Proxy proxy);
    asio::awaitable<void> handshake();

    CentralAddress address_;
    TransportLimits limits_;
    std::shared_ptr<const Credentials> credentials_;
    ServerCheck check_;  // the context refers to it
    TlsContext context_;
    Connector connector_;
    HttpStream stream_;
    beast::flat_buffer buffer_;
    std::chrono::milliseconds deadline_{0};
    std::chrono::steady_clock::time_point last_used_;
};

asio::awaitable<void> HttpsTransport::Connection::open(std::optional<Proxy> proxy) {
    const std::string host = proxy ? proxy->host : address_.host;
    const std::string port = proxy ? proxy->port : address_.port;
    auto result = co_await connector_.connect(host, port, std::min(limits_.connect, deadline_));
    if (!result) {
        const std::string& why = result.error();
        throw proxy ? proxy_unreachable(*proxy, why) : central_unreachable(address_, why);
    }
    socket() = std::move(*result);
    boost::system::error_code ignored;  // without it answers only take a little longer
    socket().set_option(asio::ip::tcp::no_delay(true), ignored);
    if (proxy) {
        co_await open_tunnel(*proxy);
    }
    if (context_) {
        co_await handshake();
    }
}

/// RFC 9110, 9.3.6. The proxy resolves central's name.
asio::awaitable<void> HttpsTransport::Connection::open_tunnel(Proxy proxy) {
    const std::string target = host_and_port(address_.host, address_.port);
    HttpStream::Request request(beast::http::verb::connect, target, 11);
    request.set(beast::http::field::host, target);
    request.set(beast::http::field::user_agent, "tapline-agent");
    if (!proxy.authorization.empty()) {
        request.set(beast::http::field::proxy_authorization, proxy.authorization);
    }
    const HttpExchange result = co_await exchange(std::move(request));
    if (result.failure) {
        throw proxy_unreachable(
            proxy, fmt::format("opened no tunnel to {}: {}", target, result.failure.message())
        );
    }
    if (result.response.result_int() / 100 != 2) {
        throw tunnel_error(proxy, address_, result.response.result_int());
    }
    // Nothing that arrived before the handshake may pass for an answer from central.
    buffer_.clear();
}

asio::awaitable<void> HttpsTransport::Connection::handshake() {
    stream_.start_tls(context_);
    SSL* const tls = stream_.tls();
    if (!is_ip_address(address_.host)) {
        // What SSL_set_tlsext_host_name does, without its C cast.
        SSL_ctrl(
            tls, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, address_.host.data()
        );
    }
    boost::system::error_code failure;
    auto token = asio::redirect_error(asio::use_awaitable, failure);
    co_await stream_.async_client_handshake(token);
    if (failure) {
        throw handshake_error(address_, check_, tls, failure);
    }
}

asio::awaitable<HttpExchange> HttpsTransport::Connection::exchange(HttpStream::Request request) {
    const DeadPeerTimer dead_peer(
        socket(), connector_.has_alternatives() ? std::min(deadline_, failover_timeout) : deadline_
    );
    // A refusal (413) may be on its way although not all of the request was read: read it anyway.
    const boost::system::error_code write_failure = co_await stream_.write(request);
    const auto method = request.method();
    HttpExchange result;
    for (int interim = 0; interim <= max_interim_responses; ++interim) {
        beast::http::response_parser<beast::http::string_body> parser;
        parser.skip(method == beast::http::verb::head || method == beast::http::verb::connect);
        parser.body_limit(limits_.max_answer_bytes);
        parser.header_limit(static_cast<std::uint32_t>(limits_.max_header_bytes));
        const boost::system::error_code failure = co_await stream_.read(buffer_, parser);
        if (failure) {
            result.failure = write_failure ? write_failure : failure;
            if (dead_peer.expired()) {
                result.failure = asio::error::timed_out;
            }
            co_return result;
        }
        if (parser.get().result_int() / 100 != 1) {
            result.reusable = parser.keep_alive() && request.keep_alive() && !write_failure;
            result.response = parser.release();
            last_used_ = std::chrono::steady_clock::now();
            co_return result;
        }
    }
    result.failure = beast::http::error::header_limit;
    co_return result;
}

HttpsTransport::HttpsTransport(CentralAddress address, TransportLimits limits, TransportTrust trust)
    : address_(std::move(address)), limits_(limits), trust_(std::move(trust)) {}

HttpsTransport::~HttpsTransport() = default;

void HttpsTransport::abandon() {
    if (const auto connection = latest_.lock()) {
        connection->abandon();
    }
}

std::shared_ptr<const Credentials> HttpsTransport::credentials() const {
    return address_.tls && trust_.credentials ? trust_.credentials() : nullptr;
}

asio::awaitable<void> HttpsTransport::connect(std::chrono::milliseconds deadline) {
    auto executor = co_await asio::this_coro::executor;
    const auto shown = credentials();
    ServerCheck check;
    check.host = address_.host;
    if (address_.tls && !shown && !trust_.context) {
        throw Error(
            ErrorKind::unreachable,
            "not_enrolled",
            fmt::format("{} requires a certificate, and this device has none", address_.host),
            "enrol it: tapline-agent enroll URL"
        );
    }
    if (shown) {
        check.roots = pki::Certificate::all_from_pem(shown->roots);
        check.pin = shown->pin;
        check.dates_count = !trust_.dates_count || trust_.dates_count();
    }
    // Plain HTTP names the device without proof, so it must never leave this machine.
    std::optional<Proxy> proxy;
    if (address_.tls) {
        proxy = choose_proxy(trust_.proxy, address_.host);
    }
    auto connection = std::make_shared<Connection>(executor, *this, shown, std::move(check));
    latest_ = connection;
    connection->set_deadline(deadline);
    co_await connection->open(std::move(proxy));
    connection_ = std::move(connection);
}

asio::awaitable<http::Response> HttpsTransport::send(
    http::Request request, std::chrono::milliseconds deadline
) {
    const auto newest = credentials();
    if (connection_ && connection_->usable() && connection_->credentials() == newest.get()) {
        connection_->set_deadline(deadline);
    } else {
        connection_.reset();
        co_await connect(deadline);
    }
    // Only a whole exchange gives the connection back: after anything else it is unusable.
    std::shared_ptr<Connection> connection = std::move(connection_);
    HttpStream::Request message = to_message(std::move(request), address_);
    HttpExchange result = co_await connection->exchange(std::move(message));
    if (result.failure) {
        throw central_unreachable(address_, "gave no complete answer: " + result.failure.message());
    }
    http::Response response = from_message(std::move(result.response));
    if (newest && !newest->certificate.empty()) {
        if (const auto error = termination_error(address_, response)) {
            throw Error(*error);
        }
    }
    if (result.reusable) {
        connection_ = std::move(connection);
    }
    co_return response;
}

}  // namespace tapline::sync
