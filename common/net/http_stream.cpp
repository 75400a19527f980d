#include "common/net/http_stream.hpp"

#include <array>
#include <span>
#include <utility>

#include <boost/asio/ssl/context.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/beast/core/read_size.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/beast/http/serializer.hpp>

namespace asio = boost::asio;
namespace beast = boost::beast;

namespace tapline {

namespace {

/// As Beast's own reading.
constexpr std::size_t max_read_bytes = std::size_t{64} * 1024;
/// As many as Asio hands to one writev; a header's fields are a buffer each.
constexpr std::size_t max_pieces = 64;

/// What is to be written next, as one type instead of the eight that a serializer has.
class Pieces {
  public:
    template <typename Buffers>
    void operator()(beast::error_code& failure, const Buffers& buffers) {
        failure = {};
        count_ = 0;
        const auto end = asio::buffer_sequence_end(buffers);
        for (auto at = asio::buffer_sequence_begin(buffers); at != end; ++at) {
            if (count_ == max_pieces) {
                break;
            }
            pieces_[count_++] = *at;
        }
    }

    [[nodiscard]] std::span<const asio::const_buffer> get() const noexcept {
        return std::span(pieces_).first(count_);
    }

  private:
    std::array<asio::const_buffer, max_pieces> pieces_;
    std::size_t count_ = 0;
};

}  // namespace

/// The layer below TLS. One TLS record can take longer than the deadline on a slow link, so the
/// deadline has to move with each piece of it.
class HttpStream::TimedSocket {
  public:
    using executor_type = beast::tcp_stream::executor_type;
    using lowest_layer_type = beast::tcp_stream::socket_type;

    explicit TimedSocket(HttpStream* stream) : stream_(stream) {}

    executor_type get_executor() noexcept { return stream_->tcp_.get_executor(); }

    lowest_layer_type& lowest_layer() noexcept { return stream_->tcp_.socket(); }

    template <typename Buffers, typename Handler>
    void async_read_some(const Buffers& buffers, Handler&& handler) {
        stream_->timed_tcp().async_read_some(buffers, std::forward<Handler>(handler));
    }

    template <typename Buffers, typename Handler>
    void async_write_some(const Buffers& buffers, Handler&& handler) {
        stream_->timed_tcp().async_write_some(buffers, std::forward<Handler>(handler));
    }

  private:
    HttpStream* stream_;
};

HttpStream::HttpStream(asio::ip::tcp::socket socket, TlsContext context) : tcp_(std::move(socket)) {
    if (context) {
        start_tls(std::move(context));
    }
}

HttpStream::HttpStream(const asio::any_io_executor& executor, TlsContext context)
    : HttpStream(asio::ip::tcp::socket(executor), std::move(context)) {}

HttpStream::~HttpStream() = default;

SSL* HttpStream::tls() noexcept {
    return tls_ ? tls_->native_handle() : nullptr;
}

void HttpStream::start_tls(TlsContext context) {
    context_ = std::move(context);
    tls_ = std::make_unique<Tls>(this, *context_);
}

void HttpStream::expires_at(TransferDeadline::Time expiry, MinimumRate rate) {
    take_new_bytes();  // Earlier bytes don't extend this deadline.
    deadline_.emplace(expiry, rate);
}

void HttpStream::expires_after(std::chrono::milliseconds timeout, MinimumRate rate) {
    expires_at(std::chrono::steady_clock::now() + timeout, rate);
}

std::uint64_t HttpStream::take_new_bytes() {
    if (!tls_) {
        return std::exchange(message_bytes_, 0);
    }
    const std::uint64_t total =
        BIO_number_read(SSL_get_rbio(tls())) + BIO_number_written(SSL_get_wbio(tls()));
    return total - std::exchange(taken_tls_bytes_, total);
}

beast::tcp_stream& HttpStream::timed_tcp() {
    if (deadline_) {
        deadline_->add_bytes(take_new_bytes(), std::chrono::steady_clock::now());
        tcp_.expires_at(deadline_->expiry());
    }
    return tcp_;
}

asio::awaitable<void> HttpStream::async_client_handshake(Token token) {
    return tls_->async_handshake(asio::ssl::stream_base::client, token);
}

asio::awaitable<std::size_t> HttpStream::async_server_handshake(
    asio::const_buffer heard, Judge judge, Token token
) {
    tls_->set_verify_callback(std::move(judge));
    return tls_->async_handshake(asio::ssl::stream_base::server, heard, token);
}

asio::awaitable<std::size_t> HttpStream::async_read_below(asio::mutable_buffer space, Token token) {
    return timed_tcp().async_read_some(space, token);
}

asio::awaitable<std::size_t> HttpStream::async_read_some(asio::mutable_buffer space, Token token) {
    return tls_ ? tls_->async_read_some(space, token) : async_read_below(space, token);
}

/// What http::async_read() does, but as a coroutine, which needs no type of its own for each layer.
template <bool is_request>
asio::awaitable<HttpStream::Failure> HttpStream::read_until(
    beast::flat_buffer& buffer,
    beast::http::basic_parser<is_request>& parser,
    bool (beast::http::basic_parser<is_request>::*done)() const
) {
    Failure failure;
    Token token = asio::redirect_error(asio::use_awaitable, failure);
    while (!failure && !(parser.*done)()) {
        if (buffer.size() > 0) {
            buffer.consume(parser.put(buffer.data(), failure));
            if (failure != beast::http::error::need_more) {
                continue;
            }
        }
        const std::size_t room = beast::read_size(buffer, max_read_bytes);
        if (room == 0) {
            co_return beast::http::error::buffer_overflow;
        }
        const auto space = buffer.prepare(room);
        const std::size_t bytes = co_await async_read_some(space, token);
        buffer.commit(bytes);
        message_bytes_ += bytes;
        if (failure == asio::error::eof) {
            if (!parser.got_some()) {
                co_return beast::http::error::end_of_stream;
            }
            failure = {};
            parser.put_eof(failure);
        }
    }
    co_return failure;
}

asio::awaitable<HttpStream::Failure> HttpStream::read_header(
    beast::flat_buffer& buffer, RequestParser& parser
) {
    parser.eager(false);
    return read_until(buffer, parser, &RequestParser::is_header_done);
}

asio::awaitable<HttpStream::Failure> HttpStream::read(
    beast::flat_buffer& buffer, RequestParser& parser
) {
    parser.eager(true);
    return read_until(buffer, parser, &RequestParser::is_done);
}

asio::awaitable<HttpStream::Failure> HttpStream::read(
    beast::flat_buffer& buffer, ResponseParser& parser
) {
    parser.eager(true);
    return read_until(buffer, parser, &ResponseParser::is_done);
}

/// Header and body go out together while they fit into one write.
template <typename Message>
asio::awaitable<HttpStream::Failure> HttpStream::write_all(const Message& message) {
    beast::http::serializer<
        Message::is_request::value,
        typename Message::body_type,
        typename Message::fields_type>
        serializer(message);
    Pieces pieces;
    Failure failure;
    Token token = asio::redirect_error(asio::use_awaitable, failure);
    while (!failure && !serializer.is_done()) {
        serializer.next(failure, pieces);
        if (failure) {
            break;
        }
        auto writing = tls_ ? tls_->async_write_some(pieces.get(), token)
                            : timed_tcp().async_write_some(pieces.get(), token);
        const std::size_t bytes = co_await std::move(writing);
        if (!failure) {
            serializer.consume(bytes);
            message_bytes_ += bytes;
        }
    }
    co_return failure;
}

asio::awaitable<HttpStream::Failure> HttpStream::write_bytes(std::string_view bytes) {
    Pieces pieces;
    Failure failure;
    Token token = asio::redirect_error(asio::use_awaitable, failure);
    while (!failure && !bytes.empty()) {
        pieces(failure, asio::const_buffer(bytes.data(), bytes.size()));
        auto writing = tls_ ? tls_->async_write_some(pieces.get(), token)
                            : timed_tcp().async_write_some(pieces.get(), token);
        const std::size_t written = co_await std::move(writing);
        bytes.remove_prefix(written);
        message_bytes_ += written;
    }
    co_return failure;
}

asio::awaitable<HttpStream::Failure> HttpStream::write(const Request& message) {
    return write_all(message);
}

asio::awaitable<HttpStream::Failure> HttpStream::write(const Response& message) {
    return write_all(message);
}

}  // namespace tapline
