// Both ends of a message in one thread: the agent's transport against the gateway's server.
#include <optional>
#include <string>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <catch2/catch.hpp>

#include "agent/sync/link/https_transport.hpp"
#include "central/ingest/gateway/server.hpp"
#include "tests/support/fleet_keys.hpp"

namespace asio = boost::asio;
using namespace std::chrono_literals;
namespace http = tapline::http;

namespace {

/// Says back what it hears.
asio::awaitable<http::Response> echo(http::Request request) {
    http::Response response;
    for (auto& header : request.headers) {
        if (header.name.starts_with("X-")) {
            response.headers.push_back(std::move(header));
        }
    }
    response.body = std::move(request.body);
    co_return response;
}

http::Response send_to_echo(const tapline::test::Fleet* fleet, http::Request request) {
    asio::io_context io;
    tapline::gateway::ServerOptions options;
    tapline::sync::TransportTrust trust;
    if (fleet != nullptr) {
        options.tls = fleet->tls();
        trust.credentials = [shown = fleet->device("bar-1")] { return shown; };
    }
    tapline::gateway::Server server(io.get_executor(), std::move(options), echo);
    const std::string scheme = fleet != nullptr ? "https" : "http";
    const auto url = scheme + "://127.0.0.1:" + std::to_string(server.port());
    tapline::sync::HttpsTransport transport(tapline::sync::parse_central_url(url), {}, trust);
    std::exception_ptr failed;
    http::Response answer;
    asio::co_spawn(io, server.run(), [&](std::exception_ptr failure) { CHECK(!failure); });
    auto sending = transport.send(std::move(request), 5s);
    asio::co_spawn(io, std::move(sending), [&](std::exception_ptr failure, http::Response said) {
        failed = failure;
        answer = std::move(said);
        server.stop();
    });
    io.run();
    if (failed) {
        std::rethrow_exception(failed);
    }
    return answer;
}

}  // namespace

TEST_CASE("HTTP: a message in more pieces than one write takes arrives whole") {
    // 64 are one write's; a header is a piece, and so are the first line and the body.
    const int headers = GENERATE(58, 61, 62, 63, 64, 65, 200);
    const bool tls = GENERATE(false, true);
    CAPTURE(headers, tls);
    static const tapline::test::Fleet fleet;
    http::Request request("POST", "/echo");
    for (int i = 0; i < headers; ++i) {
        request.headers.push_back({"X-" + std::to_string(i), std::to_string(i * i)});
    }
    request.body = std::string(100'000, 'b') + "end";
    const auto answer = send_to_echo(tls ? &fleet : nullptr, request);
    CHECK(answer.body == request.body);
    for (const auto& header : request.headers) {
        CHECK(http::find(answer.headers, header.name) == header.value);
    }
}
