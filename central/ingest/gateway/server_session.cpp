// One connection: handshake, requests, answers; each step with its deadline.
#include <algorithm>
#include <chrono>

#include <boost/asio/post.hpp>
#include <boost/asio/redirect_error.hpp>
#include <boost/asio/this_coro.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/beast/http/buffer_body.hpp>

#include "central/ingest/gateway/problem.hpp"
#include "central/ingest/gateway/server_impl.hpp"
#include "central/ingest/gateway/server_rules.hpp"
#include "common/spdlog.hpp"

namespace asio = boost::asio;
namespace beast = boost::beast;
using namespace std::chrono_literals;
using boost::system::error_code;

namespace tapline::gateway {

namespace {

constexpr std::size_t max_buffer_bytes = std::size_t{64} * 1024;
constexpr std::size_t first_read_bytes = std::size_t{4} * 1024;
/// What an idle connection keeps; a header fits, and a longer request makes room by itself.
constexpr std::size_t idle_read_bytes = std::size_t{1} * 1024;
/// After a refusal the rest of the request is read and thrown away, or the client would see a reset
/// instead of the answer.
constexpr std::size_t max_lingering_bytes = std::size_t{4} * 1024 * 1024;
constexpr std::chrono::milliseconds lingering_deadline = 2s;
/// A hello or a few pours fit.
constexpr std::size_t small_body_bytes = std::size_t{4} * 1024;
constexpr std::size_t scratch_bytes = std::size_t{16} * 1024;
/// A slow transfer may stall for this many times its deadline, which outlasts TCP's
/// retransmissions.
constexpr int max_stall_factor = 3;
constexpr std::chrono::milliseconds max_deadline_extension = 10min;

/// With the default deadline, the queue and the handshake together fit into an agent's 30 s.
constexpr int handshake_queue_factor = 2;

/// One more while it lives.
class Counted {
  public:
    explicit Counted(std::size_t& count) : count_(count) { ++count_; }

    ~Counted() { --count_; }

    Counted(const Counted&) = delete;
    Counted& operator=(const Counted&) = delete;

  private:
    std::size_t& count_;
};

/// Over TLS, and no device of ours: all it can do is ask to be enrolled.
bool is_stranger(const http::Peer& peer) {
    return peer.tls && peer.certificate != http::Peer::Certificate::ours;
}

}  // namespace

Server::Impl::Session::Session(asio::ip::tcp::socket socket, TlsContext tls)
    : stream(std::move(socket), std::move(tls)), buffer(max_buffer_bytes) {}

asio::awaitable<void> Server::Impl::serve(Place session) {
    const bool agreed = co_await shake_hands(session);
    if (agreed && !admit_device(session)) {
        co_await say(session, too_many_connections());
        co_return;
    }
    while (agreed && !stopping_) {
        session->idle = true;
        const bool arrived = co_await wait_for_bytes(session);
        if (!arrived) {
            co_return;
        }
        session->idle = false;
        const bool keep = co_await serve_one(session);
        if (!keep) {
            break;
        }
        ++session->served;
    }
    error_code ignored;  // the client may have gone already
    session->stream.tcp().socket().shutdown(asio::ip::tcp::socket::shutdown_both, ignored);
}

MinimumRate Server::Impl::minimum_rate(Place session, std::chrono::milliseconds deadline) const {
    if (is_stranger(session->peer)) {
        return {};
    }
    return {options_.min_bytes_per_s, max_stall_factor * deadline, max_deadline_extension};
}

void Server::Impl::handshake_failed(
    Place session, HandshakeFault fault, const std::string& detail
) {
    tally_.count(fault);
    const auto now = std::chrono::steady_clock::now();
    const auto line = handshake_log_.record(fault, session->peer.address, detail, now);
    if (line && !stopping_) {
        spdlog::warn("port {}: {}", port_, *line);
    } else {
        spdlog::debug("no TLS handshake with {}: {}", session->peer.address, detail);
    }
}

/// The first bytes: who stays silent, or talks plain HTTP, takes no handshake's place.
asio::awaitable<bool> Server::Impl::hear_hello(Place session) {
    error_code failure;
    auto token = asio::redirect_error(asio::use_awaitable, failure);
    auto space = session->buffer.prepare(first_read_bytes);
    const std::size_t bytes = co_await session->stream.async_read_below(space, token);
    session->buffer.commit(bytes);
    if (failure) {
        handshake_failed(session, HandshakeFault::silent, failure.message());
        co_return false;
    }
    constexpr char handshake_record = 22;  // RFC 8446, 5.1
    if (*static_cast<const char*>(session->buffer.data().data()) != handshake_record) {
        handshake_failed(session, HandshakeFault::not_tls, "the client must use https://");
        co_return false;
    }
    co_return true;
}

/// A handshake computes for milliseconds on the I/O thread, and a pour needs about ten turns of the
/// event loop. If every turn started all the handshakes that have a place, it would take seconds.
asio::awaitable<void> Server::Impl::yield_to_requests() {
    const auto until = std::chrono::steady_clock::now() + options_.handshake_deadline;
    const bool entered = co_await handshake_starts_.enter(until);
    if (entered) {
        const Inside inside(handshake_starts_);
        co_await asio::post(executor_, asio::use_awaitable);
    }
}

asio::awaitable<bool> Server::Impl::shake_hands(Place session) {
    if (session->stream.tls() == nullptr) {
        co_return true;
    }
    const auto accepted = std::chrono::steady_clock::now();
    session->stream.expires_at(accepted + options_.handshake_deadline);
    const bool heard = co_await hear_hello(session);
    if (!heard) {
        co_return false;
    }
    const bool entered =
        co_await handshakes_.enter(accepted + handshake_queue_factor * options_.handshake_deadline);
    if (!entered) {
        tally_.count(Refusal::handshakes);
        co_return false;
    }
    const Inside inside(handshakes_);
    co_await yield_to_requests();
    // The wait wasn't the client's fault, and a handshake that is cut short has cost just as much.
    session->stream.expires_after(options_.handshake_deadline);
    auto foreign = std::make_shared<bool>(false);
    auto judge = [foreign](bool good, asio::ssl::verify_context& chain) {
        return look_at(good, chain, *foreign);
    };
    error_code failure;
    auto token = asio::redirect_error(asio::use_awaitable, failure);
    const auto said = session->buffer.cdata();
    const std::size_t taken =
        co_await session->stream.async_server_handshake(said, std::move(judge), token);
    session->buffer.consume(taken);
    if (failure || session->buffer.size() > 0) {
        const std::string detail = failure ? failure.message() : "unexpected bytes";
        const bool late = failure == beast::error::timeout;
        const auto fault = late ? HandshakeFault::too_slow : handshake_fault_of(failure);
        handshake_failed(session, fault, detail);
        co_return false;
    }
    ++tally_.handshakes;
    std::string address = std::move(session->peer.address);
    session->peer = peer_of(session->stream.tls(), *foreign);
    session->peer.address = std::move(address);
    co_return true;
}

/// A device whose connection broke without a word comes again long before the old one is found
/// dead: so the oldest of its idle ones makes room.
bool Server::Impl::admit_device(Place session) {
    if (session->peer.certificate != http::Peer::Certificate::ours) {
        return true;
    }
    std::size_t there = 0;
    Session* oldest = nullptr;
    for (auto& other : sessions_) {
        if (other.device == session->peer.name) {
            ++there;
            oldest = oldest == nullptr && other.idle ? &other : oldest;
        }
    }
    if (there >= options_.max_connections_per_device) {
        tally_.count(Refusal::device);
        if (oldest == nullptr) {
            return false;
        }
        oldest->device.clear();
        oldest->stream.tcp().close();
    }
    session->device = session->peer.name;
    return true;
}

/// A fresh connection gets the time of a request, a kept one may be idle for longer.
asio::awaitable<bool> Server::Impl::wait_for_bytes(Place session) {
    if (session->buffer.size() > 0) {
        co_return true;
    }
    const bool fresh = session->served == 0;
    // TLS yields nothing until a whole record has arrived, so this wait follows progress too.
    session->stream.expires_after(
        fresh ? options_.read_deadline : options_.idle_timeout,
        minimum_rate(session, options_.read_deadline)
    );
    error_code failure;
    auto token = asio::redirect_error(asio::use_awaitable, failure);
    session->buffer.shrink_to_fit();
    auto space = session->buffer.prepare(idle_read_bytes);
    const std::size_t bytes = co_await session->stream.async_read_some(space, token);
    session->buffer.commit(bytes);
    if (failure == beast::error::timeout) {
        tally_.count(Deadline::idle);
    }
    co_return !failure;
}

asio::awaitable<bool> Server::Impl::serve_one(Place session) {
    const bool stranger = is_stranger(session->peer);
    auto parser = std::make_shared<Parser>();
    parser->header_limit(static_cast<std::uint32_t>(options_.max_header_bytes));
    parser->body_limit(stranger ? options_.max_stranger_body_bytes : options_.max_body_bytes);
    const auto until = std::chrono::steady_clock::now() + options_.read_deadline;
    session->stream.expires_at(until);
    const error_code failure = co_await session->stream.read_header(session->buffer, *parser);
    if (failure) {
        co_return co_await give_up(session, failure);
    }
    if (parser->is_done()) {
        co_return co_await answer(session, parser->release());
    }
    const std::size_t places = stranger ? options_.max_stranger_requests : options_.max_requests;
    std::size_t& taken = stranger ? stranger_requests_ : requests_;
    // After an outage, backlogs would fill every slot and keep hellos and new pours out.
    const auto length = parser->content_length();
    const bool is_small = length && *length <= small_body_bytes;
    if (taken >= (is_small ? places : places - places / 4)) {
        co_return co_await refuse_body(session, std::move(parser));
    }
    // Slow uploads get only half of the slots, so that they can't keep the other devices out.
    if (2 * taken < places) {
        session->stream.expires_at(until, minimum_rate(session, options_.read_deadline));
    }
    const Counted counted(taken);
    co_return co_await serve_body(session, std::move(parser));
}

asio::awaitable<bool> Server::Impl::serve_body(Place session, std::shared_ptr<Parser> parser) {
    error_code failure;
    if (beast::iequals(parser->get()[beast::http::field::expect], "100-continue")) {
        const HttpStream::Response go_on(beast::http::status::continue_, 11);
        failure = co_await session->stream.write(go_on);
    }
    if (!failure) {
        // Beast asks the socket for no more than the buffer has room for, and an idle one is small.
        const auto rest = parser->content_length_remaining().value_or(max_buffer_bytes);
        session->buffer.reserve(std::min<std::size_t>(rest, max_buffer_bytes));
        failure = co_await session->stream.read(session->buffer, *parser);
    }
    if (failure) {
        co_return co_await give_up(session, failure);
    }
    co_return co_await answer(session, parser->release());
}

/// Reads the body into nowhere and keeps the connection: another one would cost a handshake, and
/// there is too much to do already.
asio::awaitable<bool> Server::Impl::refuse_body(Place session, std::shared_ptr<Parser> parser) {
    const auto spread = static_cast<unsigned>(options_.retry_spread.count());
    const std::chrono::seconds later(1 + spread_() % std::max(spread, 1U));
    const auto problem = too_many_requests(later);
    ++tally_.requests_refused[problem.code];
    if (parser->get().find(beast::http::field::expect) != parser->get().end()) {
        // It waits for a word before it sends the body, and this is the word.
        co_await say(session, problem);
        co_return false;
    }
    beast::http::request_parser<beast::http::buffer_body> rest(std::move(*parser));
    std::vector<char> scratch(scratch_bytes);
    // Each read takes a turn of the busy event loop. With an idle connection's small buffer, a
    // batch would miss its deadline and get no answer.
    session->buffer.reserve(scratch_bytes);
    error_code failure;
    while (!failure && !rest.is_done()) {
        rest.get().body().data = scratch.data();
        rest.get().body().size = scratch.size();
        failure = co_await session->stream.read(session->buffer, rest);
        if (failure == beast::http::error::need_buffer) {
            failure = {};
        }
    }
    if (failure) {
        co_return co_await give_up(session, failure);
    }
    co_return co_await write(session, to_response(problem), 11, rest.get().keep_alive());
}

/// What can't be read any further; always false.
asio::awaitable<bool> Server::Impl::give_up(Place session, error_code failure) {
    if (failure == beast::error::timeout) {
        tally_.count(Deadline::request);
    }
    const bool stranger = is_stranger(session->peer);
    const auto problem = problem_of(
        failure,
        options_.max_header_bytes,
        stranger ? options_.max_stranger_body_bytes : options_.max_body_bytes
    );
    if (problem) {
        ++tally_.requests_refused[problem->code];
        spdlog::info("refused a request: {} {}", problem->status, problem->code);
        co_await say(session, *problem);
    }
    co_return false;
}

asio::awaitable<void> Server::Impl::say(Place session, wire::Problem problem) {
    const bool has_own_answer = problem.status == 413 && options_.oversized_response;
    http::Response response = has_own_answer ? options_.oversized_response() : to_response(problem);
    static_cast<void>(co_await write(session, std::move(response), 11, false));
    co_await linger(session);
}

/// True when the connection may serve another request.
asio::awaitable<bool> Server::Impl::write(
    Place session, http::Response response, unsigned version, bool keep
) {
    HttpStream::Response message;
    message.result(static_cast<unsigned>(response.status));
    message.version(version);
    for (const auto& header : response.headers) {
        message.set(header.name, header.value);
    }
    message.set(beast::http::field::server, "tapline");
    message.keep_alive(keep && !stopping_);
    message.body() = std::move(response.body);
    message.prepare_payload();
    session->stream.expires_after(
        options_.write_deadline, minimum_rate(session, options_.write_deadline)
    );
    const error_code failure = co_await session->stream.write(message);
    if (failure == beast::error::timeout) {
        tally_.count(Deadline::answer);
    }
    co_return !failure && message.keep_alive();
}

asio::awaitable<void> Server::Impl::write_in_pieces(
    Place session, http::Response response, unsigned version
) {
    const bool is_chunked = version >= 11;
    std::string bytes = fmt::format(
        "HTTP/1.{} {} OK\r\nServer: tapline\r\nConnection: close\r\n",
        is_chunked ? 1 : 0,
        response.status
    );
    for (const auto& header : response.headers) {
        bytes += fmt::format("{}: {}\r\n", header.name, header.value);
    }
    bytes += is_chunked ? "Transfer-Encoding: chunked\r\n\r\n" : "\r\n";
    std::optional<std::string> piece = std::move(response.body);
    while (piece) {
        bytes += is_chunked ? fmt::format("{:x}\r\n{}\r\n", piece->size(), *piece) : *piece;
        session->stream.expires_after(
            options_.write_deadline, minimum_rate(session, options_.write_deadline)
        );
        const error_code failure = co_await session->stream.write_bytes(bytes);
        if (failure || piece->empty()) {
            co_return;
        }
        bytes.clear();
        piece = co_await response.rest->next();
    }
    // A reset tells even a client without chunks that its file is incomplete.
    error_code ignored;
    session->stream.tcp().socket().set_option(asio::socket_base::linger(true, 0), ignored);
    session->stream.tcp().close();
}

asio::awaitable<void> Server::Impl::linger(Place session) {
    error_code failure;
    session->stream.tcp().socket().shutdown(asio::ip::tcp::socket::shutdown_send, failure);
    session->stream.expires_after(lingering_deadline);
    auto token = asio::redirect_error(asio::use_awaitable, failure);
    std::size_t dropped = 0;
    session->buffer.clear();
    while (!failure && dropped < max_lingering_bytes) {
        auto space = session->buffer.prepare(max_buffer_bytes);
        dropped += co_await session->stream.async_read_below(space, token);
    }
}

}  // namespace tapline::gateway
