// Runs the endpoint's coroutines under the sanitizers. tests/e2e/endpoint/endpoint.py tests the
// process.
#include "agent/endpoint/server.hpp"

#include <cstdlib>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/beast/http/parser.hpp>
#include <catch2/catch.hpp>

#include "agent/endpoint/backend_api.hpp"
#include "common/net/http_stream.hpp"

namespace tapline::test {

namespace asio = boost::asio;
using asio::ip::tcp;

namespace {

constexpr std::string_view granted_250 =
    R"({"allowed":true,"balance_cents":25000,"price_per_ml_cents":50,"max_volume_ml":498,)"
    R"("safety_ml":2,"min_start_ml":20})";

asio::awaitable<void> grant_everything(tcp::acceptor listener, int* calls) {
    for (;;) {
        tcp::socket socket = co_await listener.async_accept(asio::use_awaitable);
        HttpStream stream(std::move(socket), nullptr);
        boost::beast::flat_buffer buffer;
        boost::beast::http::request_parser<boost::beast::http::string_body> parser;
        co_await stream.read(buffer, parser);
        ++*calls;
        HttpStream::Response response;
        response.body() = granted_250;
        response.keep_alive(false);
        response.prepare_payload();
        co_await stream.write(response);
    }
}

}  // namespace

TEST_CASE("The server forwards, reduces, refuses and rejects over real sockets", "[endpoint]") {
    std::string directory = std::filesystem::temp_directory_path() / "tapline-endpoint-XXXXXX";
    REQUIRE(::mkdtemp(directory.data()) != nullptr);
    endpoint::Settings settings;
    settings.journals = {directory + "/journal.db"};
    settings.refresh_screens = true;
    journal::OpenOptions create;
    create.create = true;
    journal::Database tap(settings.journals[0], create);
    tap.exec("CREATE TABLE pours (client_tx_id, card_uid, tap_id, volume_ml, price_cents, status)");

    asio::io_context io;
    const tcp::endpoint any_port(asio::ip::address_v4::loopback(), 0);
    tcp::acceptor backend(io, any_port);
    tcp::acceptor listener(io, any_port);
    sync::HttpsTransport client(
        {false, "127.0.0.1", std::to_string(listener.local_endpoint().port())}
    );
    settings.backend = endpoint::parse_backend_url(
        "http://127.0.0.1:" + std::to_string(backend.local_endpoint().port())
    );
    SystemClock clock;
    endpoint::DiskWorker disk(settings.journals, clock);
    endpoint::Routes routes(io.get_executor(), settings, disk, clock);
    endpoint::Server server(std::move(listener), routes, clock);
    int calls = 0;
    asio::co_spawn(io, grant_everything(std::move(backend), &calls), endpoint::rethrow_failure);
    asio::co_spawn(io, server.accept_connections(), endpoint::rethrow_failure);
    constexpr std::chrono::seconds patience{60};
    const auto run_until = [&](const auto& done) {
        while (!done()) {
            REQUIRE(io.run_one_for(patience) == 1);
        }
    };
    const auto post =
        [&](const std::string& path, const std::string& body, const char* method = "POST") {
            http::Request request(method, path);
            request.body = body;
            std::optional<http::Response> response;
            const auto store = [&](const std::exception_ptr& failure, http::Response received) {
                endpoint::rethrow_failure(failure);
                response = std::move(received);
            };
            asio::co_spawn(io, client.send(request, patience), store);
            run_until([&] { return response && server.idle(); });
            return *response;
        };

    CHECK(post("/api/sync/pours", R"({"pours":[]})").body == endpoint::empty_sync_results);
    run_until([&] { return calls == 1; });
    CHECK_THAT(
        post("/tapline/endpoint?backend_age_s=0", "", "GET").body,
        Catch::Contains(R"("backend_error":"")")
    );
    CHECK(calls == 2);
    post("/tapline/endpoint?backend_age_s=3600", "", "GET");
    CHECK(calls == 2);
    const std::string path = "/api/visits/authorize-pour";
    const std::string body = R"({"card_uid":"a card number that needs the heap","tap_id":1})";
    CHECK(post(path, body).body == granted_250);
    tap.exec(
        "INSERT INTO pours VALUES (1, 'a card number that needs the heap', 1, 300, 15000, 'new')"
    );
    CHECK_THAT(post(path, body).body, Catch::Contains(R"("max_volume_ml":198)"));
    tap.exec("INSERT INTO pours SELECT 2, card_uid, 1, 198, 9900, 'new' FROM pours");
    CHECK(post(path, body).status == 403);
    CHECK(post(path, std::string(70'000, ' ')).status == 413);
    std::filesystem::remove_all(directory);
    CHECK(post(path, body).status == 503);
}

}  // namespace tapline::test
