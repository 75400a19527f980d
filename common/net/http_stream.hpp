// HTTP/1.1 messages over a connection with or without TLS. Whatever makes Asio and Beast expensive
// to compile, the operations over the layers of a stream, is in http_stream.cpp and there once.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include <boost/asio/awaitable.hpp>
#include <boost/asio/buffer.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/core/tcp_stream.hpp>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/message.hpp>
#include <boost/beast/http/string_body.hpp>
#include <openssl/types.h>

#include "common/net/tls_context.hpp"
#include "common/net/transfer_deadline.hpp"

namespace boost::asio::ssl {
class verify_context;
template <typename Stream>
class stream;
}  // namespace boost::asio::ssl

namespace tapline {

/// Like Asio's, its operations use what they are given by reference until they are done. One of
/// them runs at a time.
class HttpStream {
  public:
    /// redirect_error(use_awaitable, failure)
    using Token = boost::asio::redirect_error_t<boost::asio::use_awaitable_t<>>;
    using Failure = boost::system::error_code;
    using Request = boost::beast::http::request<boost::beast::http::string_body>;
    using Response = boost::beast::http::response<boost::beast::http::string_body>;
    using RequestParser = boost::beast::http::basic_parser<true>;
    using ResponseParser = boost::beast::http::basic_parser<false>;
    /// True: the certificate is believed. `good`: what OpenSSL thinks of it.
    using Judge = std::function<bool(bool good, boost::asio::ssl::verify_context&)>;

    /// context nullptr: plain.
    HttpStream(boost::asio::ip::tcp::socket socket, TlsContext context);
    HttpStream(const boost::asio::any_io_executor& executor, TlsContext context);
    ~HttpStream();

    HttpStream(const HttpStream&) = delete;
    HttpStream& operator=(const HttpStream&) = delete;

    [[nodiscard]] boost::beast::tcp_stream& tcp() noexcept { return tcp_; }

    /// nullptr: plain.
    [[nodiscard]] SSL* tls() noexcept;

    /// Turns a plain stream into one with TLS, such as after a proxy has opened its tunnel.
    void start_tls(TlsContext context);

    /// Sets the deadline of all further operations. From then on it overrides those of tcp().
    void expires_at(TransferDeadline::Time expiry, MinimumRate rate = {});
    void expires_after(std::chrono::milliseconds timeout, MinimumRate rate = {});

    /// Bytes of the socket itself, below TLS.
    boost::asio::awaitable<std::size_t> async_read_below(
        boost::asio::mutable_buffer space, Token token
    );

    /// Both only with TLS. The server's side gets what async_read_below() has read of the hello,
    /// and returns how much of it was used.
    boost::asio::awaitable<void> async_client_handshake(Token token);
    boost::asio::awaitable<std::size_t> async_server_handshake(
        boost::asio::const_buffer heard, Judge judge, Token token
    );

    boost::asio::awaitable<std::size_t> async_read_some(
        boost::asio::mutable_buffer space, Token token
    );

    // Whole messages, as Beast's functions of these names read and write them, for any body. What
    // was read beyond the end of a message stays in the buffer.
    [[nodiscard]] boost::asio::awaitable<Failure> read_header(
        boost::beast::flat_buffer& buffer, RequestParser& parser
    );
    [[nodiscard]] boost::asio::awaitable<Failure> read(
        boost::beast::flat_buffer& buffer, RequestParser& parser
    );
    [[nodiscard]] boost::asio::awaitable<Failure> read(
        boost::beast::flat_buffer& buffer, ResponseParser& parser
    );
    [[nodiscard]] boost::asio::awaitable<Failure> write(const Request& message);
    [[nodiscard]] boost::asio::awaitable<Failure> write(const Response& message);
    /// For a message that is sent in pieces.
    [[nodiscard]] boost::asio::awaitable<Failure> write_bytes(std::string_view bytes);

  private:
    class TimedSocket;
    using Tls = boost::asio::ssl::stream<TimedSocket>;

    /// Bytes sent and received since the last call.
    std::uint64_t take_new_bytes();
    /// Returns the socket with its timer set for the next operation.
    boost::beast::tcp_stream& timed_tcp();

    template <bool is_request>
    boost::asio::awaitable<Failure> read_until(
        boost::beast::flat_buffer& buffer,
        boost::beast::http::basic_parser<is_request>& parser,
        bool (boost::beast::http::basic_parser<is_request>::*done)() const
    );
    template <typename Message>
    boost::asio::awaitable<Failure> write_all(const Message& message);

    boost::beast::tcp_stream tcp_;
    TlsContext context_;
    std::unique_ptr<Tls> tls_;
    std::optional<TransferDeadline> deadline_;
    std::uint64_t message_bytes_ = 0;  ///< not yet taken
    std::uint64_t taken_tls_bytes_ = 0;
};

}  // namespace tapline
