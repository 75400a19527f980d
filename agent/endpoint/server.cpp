#include "agent/endpoint/server.hpp"

#include <expected>

#include <sys/socket.h>
#include <unistd.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/beast/http/parser.hpp>
#include <fmt/format.h>

#include "agent/endpoint/backend_api.hpp"
#include "common/net/http_stream.hpp"

namespace asio = boost::asio;
namespace beast = boost::beast;
using asio::ip::tcp;

namespace tapline::endpoint {

namespace {

constexpr int systemd_socket_fd = 3;
constexpr std::size_t max_connections = 64;
constexpr std::uint32_t max_header_bytes = 16 * 1024;
/// The tap's largest request, a batch of 20 pours, has about 6 KiB.
constexpr std::size_t max_body_bytes = std::size_t{64} * 1024;
constexpr std::chrono::seconds transfer_limit{2};
constexpr std::chrono::milliseconds accept_retry_pause{50};

using ReadResult = std::expected<http::Request, HttpStream::Failure>;

asio::awaitable<ReadResult> read_request(HttpStream* stream) {
    beast::flat_buffer buffer(max_header_bytes + max_body_bytes);
    beast::http::request_parser<beast::http::string_body> parser;
    parser.header_limit(max_header_bytes);
    parser.body_limit(max_body_bytes);
    stream->tcp().expires_after(transfer_limit);
    HttpStream::Failure failure = co_await stream->read_header(buffer, parser);
    if (!failure) {
        failure = co_await stream->read(buffer, parser);
    }
    auto& message = parser.get();
    // TRACE would echo the token, and an absolute target would name another host.
    if (!failure &&
        (!message.target().starts_with('/') || message.method() == beast::http::verb::trace)) {
        failure = beast::http::error::bad_target;
    }
    if (failure) {
        co_return std::unexpected(failure);
    }
    http::Request request(std::string(message.method_string()), std::string(message.target()));
    for (const auto& field : message) {
        request.headers.push_back({std::string(field.name_string()), std::string(field.value())});
    }
    request.body = std::move(message.body());
    co_return request;
}

http::Response rejection_for(const HttpStream::Failure& failure) {
    if (failure == beast::http::error::body_limit) {
        return error_response(
            413, "request_too_large", fmt::format("A body may have {} bytes.", max_body_bytes)
        );
    }
    if (failure == beast::http::error::header_limit) {
        return error_response(
            431, "request_too_large", fmt::format("Headers may have {} bytes.", max_header_bytes)
        );
    }
    return error_response(400, "invalid_request", "Send an HTTP/1.1 request for a path.");
}

asio::awaitable<void> write_response(HttpStream* stream, http::Response response) {
    HttpStream::Response message;
    message.result(static_cast<unsigned>(response.status));
    for (const auto& header : response.headers) {
        message.insert(header.name, header.value);
    }
    message.body() = std::move(response.body);
    // An answer without a body, such as that to HEAD, keeps the length that the backend gave it.
    if (!message.body().empty()) {
        message.content_length(message.body().size());
    }
    message.keep_alive(false);
    stream->tcp().expires_after(transfer_limit);
    // A failure means that the tap has given up, and the connection is closed in any case.
    co_await stream->write(message);
}

/// Closing a socket with unread bytes would reset it before the client has read the rejection.
asio::awaitable<void> discard_input(HttpStream* stream) {
    HttpStream::Failure failure;
    auto token = asio::redirect_error(asio::use_awaitable, failure);
    stream->tcp().socket().shutdown(tcp::socket::shutdown_send, failure);
    std::string ignored(max_header_bytes, '\0');
    const auto space = asio::buffer(ignored);
    stream->tcp().expires_after(transfer_limit);
    while (!failure) {
        co_await stream->async_read_some(space, token);
    }
}

tcp::acceptor adopt_systemd_socket(const asio::any_io_executor& executor) {
    tcp::endpoint local;
    auto size = static_cast<socklen_t>(local.capacity());
    const bool named = ::getsockname(systemd_socket_fd, local.data(), &size) == 0;
    if (!named || !local.address().is_loopback()) {
        throw Error(
            ErrorKind::usage,
            "endpoint_listen",
            "the socket that systemd passed is not on a loopback address",
            fmt::format("set ListenStream={} in tapline-endpoint.socket", default_listen)
        );
    }
    return {executor, local.protocol(), systemd_socket_fd};
}

}  // namespace

tcp::acceptor open_listener(
    const asio::any_io_executor& executor, const Settings& settings, const Environment& environment
) {
    if (environment("LISTEN_FDS") && environment("LISTEN_PID") == std::to_string(::getpid())) {
        return adopt_systemd_socket(executor);
    }
    try {
        const tcp::endpoint local(asio::ip::make_address(settings.listen_ip), settings.listen_port);
        return {executor, local};
    } catch (const boost::system::system_error& error) {
        throw Error(
            ErrorKind::usage,
            "endpoint_listen",
            fmt::format(
                "the endpoint can't listen on port {}: {}",
                settings.listen_port,
                error.code().message()
            ),
            "check whether tapline-endpoint.socket is active, or choose another port with --listen"
        );
    }
}

Server::Server(tcp::acceptor listener, Routes& routes, Clock& clock)
    : listener_(std::move(listener)), routes_(routes), clock_(clock) {
    listener_.non_blocking(true);
}

asio::awaitable<void> Server::accept_connections() {
    // Unlike async_accept, this counts a connection in the step that takes it from the kernel. A
    // process that exits when it is idle therefore drops no call.
    for (;;) {
        co_await listener_.async_wait(tcp::acceptor::wait_read, asio::use_awaitable);
        HttpStream::Failure failure;
        tcp::socket socket = listener_.accept(failure);
        if (!failure) {
            admit(std::move(socket));
        } else if (failure != asio::error::would_block) {
            co_await clock_.sleep(accept_retry_pause);
        }
    }
}

void Server::admit(tcp::socket socket) {
    if (connections_ >= max_connections) {
        if (incomplete_.empty()) {
            return;
        }
        // Silent clients must not crowd out the emergency-stop poll.
        incomplete_.front()->tcp().close();
        incomplete_.pop_front();
    }
    auto stream = std::make_shared<HttpStream>(std::move(socket), nullptr);
    ++connections_;
    incomplete_.push_back(stream.get());
    const auto finished = [this, stream](const std::exception_ptr& failure) {
        --connections_;
        incomplete_.remove(stream.get());
        stream->tcp().close();
        rethrow_failure(failure);
    };
    asio::co_spawn(listener_.get_executor(), serve(stream), finished);
}

asio::awaitable<void> Server::serve(std::shared_ptr<HttpStream> stream) {
    auto request = co_await read_request(stream.get());
    if (!request) {
        http::Response rejection = rejection_for(request.error());
        co_await write_response(stream.get(), std::move(rejection));
        co_await discard_input(stream.get());
        co_return;
    }
    incomplete_.remove(stream.get());
    Reply reply = co_await routes_.handle(std::move(*request));
    if (reply) {
        co_await write_response(stream.get(), std::move(*reply));
    }
}

}  // namespace tapline::endpoint
