#include "common/net/http_stream.hpp"

#include <array>
#include <span>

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

HttpStream::HttpStream(asio::ip::tcp::socket socket, TlsContext context)
    : tcp_(std::move(socket)),
      context_(std::move(context)),
      tls_(context_ ? std::make_unique<Tls>(tcp_, *context_) : nullptr) {}

HttpStream::HttpStream(const asio::any_io_executor& executor, TlsContext context)
    : HttpStream(asio::ip::tcp::socket(executor), std::move(context)) {}

HttpStream::~HttpStream() = default;

SSL* HttpStream::tls() noexcept {
    return tls_ ? tls_->native_handle() : nullptr;
}

asio::awaitable<asio::ip::tcp::endpoint> HttpStream::async_connect(
    const Endpoints& endpoints, Token token
) {
    return tcp_.async_connect(endpoints, token);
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
    return tcp_.async_read_some(space, token);
}

asio::awaitable<std::size_t> HttpStream::async_read_some(asio::mutable_buffer space, Token token) {
    return tls_ ? tls_->async_read_some(space, token) : tcp_.async_read_some(space, token);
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
                            : tcp_.async_write_some(pieces.get(), token);
        const std::size_t bytes = co_await std::move(writing);
        if (!failure) {
            serializer.consume(bytes);
        }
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
