#include "central/ingest/gateway/routes.hpp"

#include <algorithm>
#include <charconv>
#include <expected>
#include <optional>
#include <string_view>
#include <vector>

#include "central/ingest/fleet/devices/problems.hpp"
#include "central/ingest/gateway/one_batch.hpp"
#include "central/ingest/gateway/problem.hpp"
#include "common/error.hpp"
#include "common/hex.hpp"
#include "common/net/run_on.hpp"
#include "common/strings.hpp"

namespace asio = boost::asio;

namespace tapline::gateway {

namespace {

constexpr std::size_t journal_id_chars = 36;  ///< of a UUID
/// So many batches keep settling busy. More would only wait, until their agents give up on them.
constexpr std::size_t busy_journals = 32;
constexpr std::int64_t small_backlog_pours = 20;

http::Response json(std::string body) {
    http::Response response(200);
    response.headers.push_back(http::Header{"Content-Type", "application/json"});
    response.body = std::move(body);
    return response;
}

http::Response plain(int status, std::string body) {
    http::Response response(status);
    response.headers.push_back(http::Header{"Content-Type", "text/plain; charset=utf-8"});
    response.body = std::move(body);
    return response;
}

/// Any page may show it.
http::Response status_response(wire::Outcome<std::string> outcome) {
    if (!outcome) {
        return to_response(outcome.error());
    }
    auto response = json(std::move(*outcome));
    response.headers.push_back(http::Header{"Access-Control-Allow-Origin", "*"});
    response.headers.push_back(http::Header{"Cache-Control", "max-age=5"});
    return response;
}

http::Response refuse_method(const std::string& allowed) {
    auto response = to_response(method_not_allowed(allowed));
    response.headers.push_back(http::Header{"Allow", allowed});
    return response;
}

std::optional<std::int64_t> positive(std::string_view text) {
    std::int64_t value = 0;
    const auto [end, failure] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (failure != std::errc{} || end != text.data() + text.size() || value < 1) {
        return std::nullopt;
    }
    return value;
}

/// "application/json", with or without parameters.
bool is_json(std::string_view content_type) {
    const auto type = content_type.substr(0, content_type.find(';'));
    return lower_case(trimmed(type, " \t")) == "application/json";
}

std::vector<std::string> split_path(std::string_view target) {
    const auto path = target.substr(0, target.find('?'));
    return path.starts_with('/') ? split_at(path.substr(1), '/') : std::vector<std::string>();
}

/// What a TLS connection lacks for anything but enrolling; nullopt when it has a certificate that
/// counts. ended: one whose time is over is good enough.
std::optional<wire::Problem> check_certificate(const http::Peer& peer, UtcTime now, bool ended) {
    switch (peer.certificate) {
        case http::Peer::Certificate::none:
            return no_certificate();
        case http::Peer::Certificate::foreign:
            return wrong_authority();
        case http::Peer::Certificate::ours:
            break;
    }
    if (!fleet::is_controller_name(peer.name)) {
        return wrong_authority();
    }
    const UtcTime until{std::chrono::milliseconds(peer.not_after_ms)};
    return now > until && !ended ? std::optional(certificate_expired()) : std::nullopt;
}

fleet::Caller caller_of(const http::Peer& peer) {
    fleet::Caller caller;
    caller.name = peer.name;
    caller.serial = peer.serial;
    caller.fingerprint = hash_from_hex(peer.fingerprint).value_or(RowHash{});
    caller.key_hash = hash_from_hex(peer.key_hash).value_or(RowHash{});
    caller.not_after = UtcTime{std::chrono::milliseconds(peer.not_after_ms)};
    return caller;
}

/// The request without its body.
http::Request head_of(const http::Request& request) {
    http::Request head(request.method, request.target);
    head.headers = request.headers;
    head.peer = request.peer;
    return head;
}

template <typename Reply>
http::Response answer_of(const wire::Outcome<Reply>& outcome) {
    return outcome ? json(wire::encode(*outcome)) : to_response(outcome.error());
}

template <typename Message>
wire::Outcome<Message> decode(const std::string& body, Message (*decoder)(std::string_view)) {
    try {
        return decoder(body);
    } catch (const Error& failure) {
        if (failure.kind() != ErrorKind::protocol) {
            throw;
        }
        return std::unexpected(malformed(failure.what()));
    }
}

template <typename Message>
asio::awaitable<wire::Outcome<Message>> decode_on(
    asio::any_io_executor parsers, std::string body, Message (*decoder)(std::string_view)
) {
    if (body.size() <= parse_here_bytes) {
        co_return decode(body, decoder);
    }
    auto job = [body = std::move(body), decoder] { return decode(body, decoder); };
    co_return co_await run_on(parsers, std::move(job));
}

}  // namespace

asio::awaitable<http::Response> Routes::handle(http::Request request) {
    const auto parts = split_path(request.target);
    const bool get = request.method == "GET";
    if (parts.size() == 1 && parts[0] == "healthz") {
        co_return get ? plain(200, "ok\n") : refuse_method("GET");
    }
    if (parts.size() == 1 && parts[0] == "readyz") {
        if (!get) {
            co_return refuse_method("GET");
        }
        const auto obstacle = co_await backend_.obstacle();
        co_return obstacle ? to_response(*obstacle) : plain(200, "ready\n");
    }
    if (parts.size() == 2 && parts[0] == "v1" && parts[1] == "status") {
        if (!get) {
            co_return refuse_method("GET");
        }
        auto outcome = co_await backend_.status();
        co_return status_response(std::move(outcome));
    }
    if (route_of(request.target) == "revisions") {
        if (!get) {
            co_return refuse_method("GET");
        }
        auto answering = revision_file(std::move(request), parts.back());
        co_return co_await std::move(answering);
    }
    const bool v1 = parts.size() >= 2 && parts[0] == "v1";
    const bool short_path = v1 && parts.size() == 2;
    const bool known = (short_path && (parts[1] == "hello" || parts[1] == "enroll" ||
                                       parts[1] == "renew" || parts[1] == "findings")) ||
                       (v1 && parts.size() == 5 && parts[1] == "journals" && parts[4] == "pours") ||
                       (v1 && parts.size() == 4 && parts[1] == "journals" && parts[3] == "epochs");
    if (!known) {
        co_return to_response(not_found(request.target));
    }
    if (request.method != "POST") {
        co_return refuse_method("POST");
    }
    co_return co_await post(std::move(request), parts);
}

asio::awaitable<http::Response> Routes::post(
    http::Request request, std::vector<std::string> parts
) {
    if (!is_json(http::find(request.headers, "Content-Type"))) {
        co_return to_response(unsupported_media_type());
    }
    if (parts[1] == "hello") {
        co_return co_await hello(std::move(request));
    }
    if (parts[1] == "enroll") {
        co_return co_await enroll(std::move(request));
    }
    if (parts[1] == "renew") {
        co_return co_await renew(std::move(request));
    }
    if (parts[1] == "findings") {
        co_return co_await findings(std::move(request));
    }
    if (parts.size() == 4) {
        auto answering = epoch(std::move(request), parts[2]);
        co_return co_await std::move(answering);
    }
    const auto epoch = positive(parts[3]);
    if (!is_uuid(parts[2]) || !epoch) {
        co_return to_response(
            malformed("the path must hold the journal's UUID in lower case and its epoch")
        );
    }
    auto answering = pours(std::move(request), parts[2], *epoch);
    co_return co_await std::move(answering);
}

/// Without TLS the header says who asks, and only this machine can ask.
wire::Outcome<Routes::Admitted> Routes::identify(const http::Request& request) const {
    if (!request.peer.tls) {
        std::string controller(http::find(request.headers, "Tapline-Controller"));
        if (!fleet::is_controller_name(controller)) {
            return std::unexpected(no_controller());
        }
        return Admitted{std::move(controller)};
    }
    if (auto problem = check_certificate(request.peer, clock_.now_utc(), false)) {
        return std::unexpected(std::move(*problem));
    }
    return Admitted{request.peer.name};
}

asio::awaitable<wire::Outcome<Routes::Admitted>> Routes::admit(http::Request request, bool fresh) {
    auto identity = identify(request);
    if (!request.peer.tls || !identity) {
        co_return identity;
    }
    Admitted admitted = std::move(*identity);
    const auto standing = co_await backend_.admit(caller_of(request.peer), fresh);
    if (!standing) {
        co_return std::unexpected(standing.error());
    }
    if (*standing == fleet::Standing::revoked) {
        co_return std::unexpected(fleet::problems::revoked(admitted.controller));
    }
    admitted.pending = *standing == fleet::Standing::pending;
    // A pending device may only say hello; the reply puts it on hold.
    if (admitted.pending && route_of(request.target) != "hello") {
        co_return std::unexpected(fleet::problems::pending(admitted.controller));
    }
    co_return admitted;
}

asio::awaitable<http::Response> Routes::enroll(http::Request request) {
    const std::string address = request.peer.address;
    if (!request.peer.tls) {
        co_return to_response(tls_required());
    }
    if (!attempts_.may_try(address, clock_.now_mono())) {
        co_return to_response(too_many_attempts());
    }
    auto decoded = co_await decode_on<wire::EnrollRequest>(
        parsers_, std::move(request.body), &wire::decode_enroll_request
    );
    if (!decoded) {
        co_return to_response(decoded.error());
    }
    const auto outcome = co_await backend_.enroll(std::move(*decoded), address);
    if (!outcome && outcome.error().status < 500) {
        attempts_.failed(address, clock_.now_mono());
    }
    co_return answer_of(outcome);
}

asio::awaitable<http::Response> Routes::renew(http::Request request) {
    if (!request.peer.tls) {
        co_return to_response(tls_required());
    }
    if (const auto problem = check_certificate(request.peer, clock_.now_utc(), true)) {
        co_return to_response(*problem);
    }
    auto decoded = co_await decode_on<wire::RenewRequest>(
        parsers_, std::move(request.body), &wire::decode_renew_request
    );
    if (!decoded) {
        co_return to_response(decoded.error());
    }
    const auto outcome = co_await backend_.renew(caller_of(request.peer), std::move(*decoded));
    co_return answer_of(outcome);
}

asio::awaitable<http::Response> Routes::findings(http::Request request) {
    const auto admitted = co_await admit(head_of(request), true);
    if (!admitted) {
        co_return to_response(admitted.error());
    }
    std::string controller = admitted->controller;
    auto decoded = co_await decode_on<wire::Findings>(
        parsers_, std::move(request.body), &wire::decode_findings
    );
    if (!decoded) {
        co_return to_response(decoded.error());
    }
    const auto outcome = co_await backend_.findings(std::move(controller), std::move(*decoded));
    if (!outcome) {
        co_return to_response(outcome.error());
    }
    co_return json(wire::encode_findings_reply(*outcome));
}

asio::awaitable<http::Response> Routes::revision_file(http::Request request, std::string id) {
    const auto admitted = co_await admit(head_of(request), true);
    if (!admitted) {
        co_return to_response(admitted.error());
    }
    const auto outcome = co_await backend_.revision_file(std::move(id));
    co_return answer_of(outcome);
}

std::int64_t Routes::hold_pause_s() const noexcept {
    constexpr std::int64_t shortest_s = 2;
    return std::max(shortest_s, return_s_);
}

fleet::HelloRequest Routes::hello_request(
    const http::Request& request, wire::Hello message, const Admitted& admitted
) const {
    message.controller = admitted.controller;
    fleet::HelloRequest asked{std::move(message), rules_.pace.per_second};
    if (request.peer.tls) {
        asked.caller = caller_of(request.peer);
    }
    return asked;
}

std::optional<fleet::HelloRequest> Routes::as_heartbeat(const http::Request& request) {
    const auto identity = identify(request);
    if (!identity || request.body.size() > parse_here_bytes) {
        return std::nullopt;
    }
    auto decoded = decode(request.body, &wire::decode_hello);
    if (!decoded || !pace_.extend_session(decoded->journal_id, clock_.now_mono())) {
        return std::nullopt;
    }
    return hello_request(request, std::move(*decoded), *identity);
}

asio::awaitable<http::Response> Routes::hello(http::Request request) {
    const MonoTime arrived_at = clock_.now_mono();
    auto heartbeat = as_heartbeat(request);
    if (heartbeat) {
        const Admitted enrolled{heartbeat->hello.controller};
        HeartbeatOutcome answered = co_await backend_.heartbeat(std::move(*heartbeat));
        if (answered) {
            co_return hello_response(std::move(*answered), enrolled);
        }
    }
    const auto admitted = co_await admit(head_of(request), true);
    if (!admitted) {
        co_return to_response(admitted.error());
    }
    auto decoded =
        co_await decode_on<wire::Hello>(parsers_, std::move(request.body), &wire::decode_hello);
    if (!decoded) {
        co_return to_response(decoded.error());
    }
    auto message = std::move(*decoded);
    if (message.journal_id.size() == journal_id_chars) {
        // Turning a hello away costs next to nothing. A batch would be built, sent and parsed
        // first.
        const bool is_busy = handshakes_queued_ || settling_.size() >= busy_journals;
        const bool has_room = !is_busy || message.depth <= small_backlog_pours;
        if (const auto wait = pace_.ask(message.journal_id, clock_.now_mono(), has_room)) {
            co_return to_response(not_your_turn(*wait));
        }
    }
    fleet::add_wait_to_clock(message, (clock_.now_mono() - arrived_at).count());
    fleet::HelloRequest asked = hello_request(request, std::move(message), *admitted);
    auto outcome = co_await backend_.hello(std::move(asked));
    co_return hello_response(std::move(outcome), *admitted);
}

http::Response Routes::hello_response(
    wire::Outcome<wire::HelloReply> outcome, const Admitted& admitted
) {
    if (!outcome) {
        return to_response(outcome.error());
    }
    auto& reply = *outcome;
    std::int64_t heartbeat_s = rules_.heartbeat.count();
    // The backend shortens the heartbeat of a device that is queued in a rollout.
    if (reply.directives.heartbeat_s < wire::Directives().heartbeat_s) {
        heartbeat_s = std::min(heartbeat_s, reply.directives.heartbeat_s);
    }
    return_s_ = reply.directives.return_s.value_or(0);
    // While something is held back an agent is wanted back sooner, and a few of them at once.
    const std::int64_t soon_s = std::min(reply.directives.heartbeat_s, hold_pause_s());
    reply.directives.heartbeat_s =
        reply.directives.hold ? std::min(soon_s, heartbeat_s) : heartbeat_s;
    if (admitted.pending) {
        reply.pending_approval = true;
        reply.directives.hold = true;
        reply.directives.hold_reason = fleet::problems::pending_words(admitted.controller);
    }
    return json(wire::encode(reply));
}

asio::awaitable<http::Response> Routes::pours(
    http::Request request, std::string journal_id, std::int64_t epoch
) {
    const auto admitted = co_await admit(head_of(request), false);
    if (!admitted) {
        co_return to_response(admitted.error());
    }
    const OneBatch only(settling_, journal_id);
    if (!only) {
        co_return to_response(journal_busy());
    }
    std::string controller = admitted->controller;
    auto decoded =
        co_await decode_on<wire::Batch>(parsers_, std::move(request.body), &wire::decode_batch);
    if (!decoded) {
        co_return to_response(decoded.error());
    }
    auto batch = std::move(*decoded);
    batch.journal_id = std::move(journal_id);
    batch.epoch = epoch;
    const std::size_t rows = batch.rows.size();
    const auto began = std::chrono::steady_clock::now();
    const settle::Outcome outcome =
        co_await backend_.pours(std::move(controller), std::move(batch));
    if (observer_) {
        observer_(rows, outcome, std::chrono::steady_clock::now() - began);
    }
    if (!outcome) {
        wire::Problem told = outcome.error();
        if (told.code == "hold" && told.retry_after) {
            told.retry_after = std::min(*told.retry_after, std::chrono::seconds(hold_pause_s()));
        }
        co_return to_response(told);
    }
    co_return json(wire::encode(*outcome));
}

asio::awaitable<http::Response> Routes::epoch(http::Request request, std::string journal_id) {
    const auto admitted = co_await admit(head_of(request), true);
    if (!admitted) {
        co_return to_response(admitted.error());
    }
    if (!is_uuid(journal_id)) {
        co_return to_response(malformed("the path must hold the journal's UUID in lower case"));
    }
    std::string controller = admitted->controller;
    auto decoded = co_await decode_on<wire::EpochRequest>(
        parsers_, std::move(request.body), &wire::decode_epoch_request
    );
    if (!decoded) {
        co_return to_response(decoded.error());
    }
    const auto outcome =
        co_await backend_.epoch(std::move(controller), std::move(journal_id), std::move(*decoded));
    co_return answer_of(outcome);
}

}  // namespace tapline::gateway
