#include <expected>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/thread_pool.hpp>
#include <catch2/catch.hpp>

#include "central/ingest/gateway/routes.hpp"
#include "common/error.hpp"
#include "tests/support/fake_backend.hpp"

namespace http = tapline::http;
namespace wire = tapline::wire;

namespace {

const std::string journal_id = "11111111-2222-4333-8444-555555555555";

http::Request post_request(std::string target, std::string body) {
    http::Request request("POST", std::move(target));
    request.headers.push_back(http::Header{"content-type", "application/json; charset=utf-8"});
    request.headers.push_back(http::Header{"tapline-controller", "tap-1"});
    request.body = std::move(body);
    return request;
}

http::Request pours(std::string body) {
    return post_request("/v1/journals/" + journal_id + "/1/pours", std::move(body));
}

wire::Batch batch_of(std::size_t rows) {
    wire::Batch batch_of;
    batch_of.revision = "j0001";
    batch_of.first_seq = 1;
    for (std::size_t i = 1; i <= rows; ++i) {
        tapline::RawPour row;
        row.seq = static_cast<tapline::Seq>(i);
        row.columns = {{"volume_ml", std::int64_t{250}}};
        batch_of.rows.push_back(std::move(row));
    }
    batch_of.last_seq = static_cast<tapline::Seq>(rows);
    return batch_of;
}

wire::Hello hello() {
    wire::Hello hello;
    hello.journal_id = journal_id;
    hello.revision = "j0001";
    return hello;
}

struct RoutesOnly {
    explicit RoutesOnly(tapline::gateway::RouteRules with = {}) : rules(with) {}

    http::Response ask(http::Request request) {
        http::Response response;
        boost::asio::co_spawn(
            io,
            routes.handle(std::move(request)),
            [&](std::exception_ptr failure, http::Response answer) {
                if (failure) {
                    std::rethrow_exception(failure);
                }
                response = std::move(answer);
            }
        );
        io.restart();
        io.run();
        return response;
    }

    boost::asio::io_context io;
    boost::asio::thread_pool parsers{1};
    tapline::test::FakeBackend backend;
    tapline::gateway::RouteRules rules;
    tapline::gateway::Routes routes{backend, parsers.get_executor(), rules};
};

void check_problem(
    const http::Response& response, int status, const std::string& code, const std::string& action
) {
    CHECK(response.status == status);
    CHECK(http::find(response.headers, "Content-Type") == "application/problem+json");
    const auto problem = wire::decode_problem(response.status, response.body);
    CHECK(problem.code == code);
    CHECK(problem.action == action);
}

}  // namespace

TEST_CASE("Routes: a batch reaches the backend with what path and header say") {
    RoutesOnly gateway;
    const auto rows =
        GENERATE(std::size_t{1}, std::size_t{400});  // parsed here, parsed on the pool
    const auto response = gateway.ask(pours(wire::encode(batch_of(rows))));
    REQUIRE(response.status == 200);
    CHECK(wire::decode_ack(response.body).acked_through == static_cast<tapline::Seq>(rows));
    CHECK(gateway.backend.controller == "tap-1");
    CHECK(gateway.backend.batch.journal_id == journal_id);
    CHECK(gateway.backend.batch.epoch == 1);
    CHECK(gateway.backend.batch.rows.size() == rows);
}

TEST_CASE(
    "Routes: an idle agent is told the configured heartbeat, a held one less by the fleet's size"
) {
    RoutesOnly gateway({.pace = {}, .heartbeat = std::chrono::seconds(300)});
    const auto idle = gateway.ask(post_request("/v1/hello", wire::encode(hello())));
    CHECK(wire::decode_hello_reply(idle.body).directives.heartbeat_s == 300);
    CHECK(gateway.backend.journals_per_s == 50);
    gateway.backend.hold = true;
    for (const auto& [return_s, heartbeat_s] :
         {std::pair{0, 2}, std::pair{10, 10}, std::pair{120, 60}}) {
        gateway.backend.return_s = return_s;
        const auto held = gateway.ask(post_request("/v1/hello", wire::encode(hello())));
        CHECK(wire::decode_hello_reply(held.body).directives.heartbeat_s == heartbeat_s);
    }
}

TEST_CASE("Routes: a fleet that comes at once is told when its turns are") {
    RoutesOnly gateway(
        {.pace = {.per_second = 1, .burst = {}}, .heartbeat = std::chrono::seconds(60)}
    );
    CHECK(gateway.ask(post_request("/v1/hello", wire::encode(hello()))).status == 200);
    auto other = hello();
    other.journal_id.back() = '6';
    const auto refused = gateway.ask(post_request("/v1/hello", wire::encode(other)));
    check_problem(refused, 503, "not_your_turn", "retry");
    CHECK(wire::decode_problem(503, refused.body).retry_after == std::chrono::seconds(1));
    CHECK(gateway.ask(post_request("/v1/hello", wire::encode(hello()))).status == 200);
}

TEST_CASE("Routes: while central is busy, a backlog gets a later turn and a few pours don't") {
    RoutesOnly gateway;
    const auto run_until = [&gateway](const auto& done) {
        gateway.io.restart();
        while (!done()) {
            REQUIRE(gateway.io.run_one_for(std::chrono::seconds(60)) == 1);
        }
    };
    int journals = 0;
    const auto status_of_hello = [&](std::int64_t depth) {
        auto said = hello();
        said.journal_id.replace(0, 2, std::to_string(90 + journals++));
        said.depth = depth;
        int status = 0;
        boost::asio::co_spawn(
            gateway.io,
            gateway.routes.handle(post_request("/v1/hello", wire::encode(said))),
            [&status](const std::exception_ptr&, const http::Response& answer) {
                status = answer.status;
            }
        );
        run_until([&status] { return status != 0; });
        return status;
    };
    gateway.routes.set_handshakes_queued(true);
    CHECK(status_of_hello(21) == 503);
    CHECK(status_of_hello(20) == 200);
    gateway.routes.set_handshakes_queued(false);
    gateway.backend.stalls = true;
    for (int batches = 1; batches <= 32; ++batches) {
        const auto path =
            "/v1/journals/" + std::to_string(10 + batches) + journal_id.substr(2) + "/1/pours";
        boost::asio::co_spawn(
            gateway.io,
            gateway.routes.handle(post_request(path, wire::encode(batch_of(1)))),
            [](const std::exception_ptr&, const http::Response&) {}
        );
        run_until([&] { return gateway.backend.stalled == batches; });
        if (batches >= 31) {
            CHECK(status_of_hello(21) == (batches == 32 ? 503 : 200));
        }
    }
    CHECK(status_of_hello(20) == 200);
    gateway.backend.stalls = false;
    gateway.io.run();
}

TEST_CASE("Routes: a heartbeat needs a journal that was let in and a current certificate") {
    RoutesOnly gateway({.pace = {}, .heartbeat = std::chrono::seconds(300)});
    wire::HelloReply heartbeat_reply;
    heartbeat_reply.cursor = 8;
    gateway.backend.heartbeat_outcome = heartbeat_reply;
    auto request = post_request("/v1/hello", wire::encode(hello()));
    request.peer.tls = true;
    request.peer.certificate = http::Peer::Certificate::ours;
    request.peer.name = "tap-1";
    request.peer.not_after_ms = wire::max_clock_ms;
    CHECK(wire::decode_hello_reply(gateway.ask(request).body).cursor == 7);
    const auto reply = wire::decode_hello_reply(gateway.ask(request).body);
    CHECK((reply.cursor == 8 && reply.directives.heartbeat_s == 300));

    auto expired = request;
    expired.peer.not_after_ms = 1;
    CHECK_THAT(gateway.ask(expired).body, Catch::Contains("certificate_expired"));

    gateway.backend.heartbeat_outcome.reset();
    gateway.backend.standing = tapline::fleet::Standing::revoked;
    CHECK_THAT(gateway.ask(request).body, Catch::Contains("revoked"));
}

TEST_CASE("Routes: a hello that has waited as a heartbeat doesn't report a slow clock") {
    RoutesOnly gateway({.pace = {.per_second = 0}});
    gateway.backend.heartbeat_wait = std::chrono::milliseconds(20);
    auto said = hello();
    said.clock.utc_ms = 1'000;
    REQUIRE(gateway.ask(post_request("/v1/hello", wire::encode(said))).status == 200);
    CHECK(gateway.backend.said.clock.utc_ms >= 1'020);
}

TEST_CASE("Routes: hello reaches the backend with the name of the header") {
    RoutesOnly gateway;
    const auto response = gateway.ask(post_request("/v1/hello", wire::encode(hello())));
    REQUIRE(response.status == 200);
    CHECK(wire::decode_hello_reply(response.body).cursor == 7);
    CHECK(gateway.backend.said.controller == "tap-1");
    CHECK(gateway.backend.said.journal_id == journal_id);
}

TEST_CASE("Routes: a request for an epoch reaches the backend with its journal") {
    RoutesOnly gateway;
    wire::EpochRequest request;
    request.epoch = 4;
    request.reason = "fork";
    const auto target = "/v1/journals/" + journal_id + "/epochs";
    const auto answer = gateway.ask(post_request(target, wire::encode(request)));
    CHECK(answer.status == 200);
    CHECK(wire::decode_epoch_grant(answer.body).epoch == 5);
    CHECK(gateway.backend.asked_for == journal_id);
    CHECK(gateway.backend.controller == "tap-1");
    CHECK(gateway.ask(post_request("/v1/journals/x/epochs", wire::encode(request))).status == 400);
    CHECK(gateway.ask(post_request(target, "{}")).status == 400);
}

TEST_CASE("Routes: a problem of the backend goes out whole") {
    RoutesOnly gateway;
    wire::Problem gap;
    gap.status = 409;
    gap.code = "gap";
    gap.action = "resync";
    gap.expected_seq = 12;
    gap.retry_after = std::chrono::seconds(3);
    gateway.backend.outcome = std::unexpected(gap);
    const auto response = gateway.ask(pours(wire::encode(batch_of(1))));
    check_problem(response, 409, "gap", "resync");
    CHECK(http::find(response.headers, "Retry-After") == "3");
    CHECK(wire::decode_problem(409, response.body).expected_seq == 12);
}

TEST_CASE("Routes: bodies that aren't a batch are 400 malformed") {
    RoutesOnly gateway;
    const std::string whole = wire::encode(batch_of(200));
    const auto body = GENERATE_COPY(
        std::string(),
        std::string("[]"),
        std::string("{}"),
        std::string("\xff\xfe"),
        whole.substr(0, 200),
        whole.substr(0, whole.size() - 1),
        std::string(5'000, '[')
    );
    check_problem(gateway.ask(pours(body)), 400, "malformed", "wait");
    check_problem(gateway.ask(post_request("/v1/hello", body)), 400, "malformed", "wait");
    CHECK(gateway.backend.calls == 0);
}

TEST_CASE("Routes: journal and epoch of the path are checked") {
    RoutesOnly gateway;
    const auto path = GENERATE(
        as<std::string>{},
        "11111111-2222-4333-8444-55555555555/1",
        "11111111-2222-4333-8444-55555555555G/1",
        "AAAAAAAA-2222-4333-8444-555555555555/1",
        "11111111222243338444555555555555/1",
        "11111111-2222-4333-8444-555555555555/0",
        "11111111-2222-4333-8444-555555555555/-1",
        "11111111-2222-4333-8444-555555555555/1x",
        "11111111-2222-4333-8444-555555555555/99999999999999999999",
        "%2e%2e/1"
    );
    const auto response =
        gateway.ask(post_request("/v1/journals/" + path + "/pours", wire::encode(batch_of(1))));
    check_problem(response, 400, "malformed", "wait");
    CHECK(gateway.backend.calls == 0);
}

TEST_CASE("Routes: a controller must have a name of at most 64 plain characters") {
    RoutesOnly gateway;
    auto request = pours(wire::encode(batch_of(1)));
    request.headers[1].value = GENERATE(
        std::string(),
        std::string(65, 'a'),
        std::string("tap 1"),
        std::string("tap/1"),
        std::string("b\xc3\xa4r")
    );
    check_problem(gateway.ask(request), 400, "no_controller", "wait");
    request.headers[1].value = std::string(64, 'a');
    CHECK(gateway.ask(request).status == 200);
    request.headers.pop_back();
    check_problem(gateway.ask(request), 400, "no_controller", "wait");
}

TEST_CASE("Routes: only JSON is taken") {
    RoutesOnly gateway;
    auto request = pours(wire::encode(batch_of(1)));
    request.headers[0].value =
        GENERATE(as<std::string>{}, "", "text/plain", "application/jsonx", ";");
    check_problem(gateway.ask(request), 415, "unsupported_media_type", "wait");
    request.headers[0].value = "Application/JSON";
    CHECK(gateway.ask(request).status == 200);
}

TEST_CASE("Routes: another method is 405 and names the right one") {
    RoutesOnly gateway;
    auto request = pours("{}");
    request.method = GENERATE(as<std::string>{}, "GET", "PUT", "HEAD", "DELETE", "post");
    auto response = gateway.ask(request);
    check_problem(response, 405, "method_not_allowed", "wait");
    CHECK(http::find(response.headers, "Allow") == "POST");
    response = gateway.ask(http::Request("POST", "/healthz"));
    CHECK(response.status == 405);
    CHECK(http::find(response.headers, "Allow") == "GET");
}

TEST_CASE("Routes: unknown paths are 404") {
    RoutesOnly gateway;
    const auto target = GENERATE(
        as<std::string>{},
        "/",
        "",
        "*",
        "/v1",
        "/v1/",
        "/v2/hello",
        "/v1/hello/",
        "/v1/journals",
        "/v1/journals/x/1",
        "/healthz/",
        "xhealthz",
        "/v1/journals/11111111-2222-4333-8444-555555555555/1/pours/"
    );
    check_problem(gateway.ask(http::Request("GET", target)), 404, "not_found", "wait");
}

TEST_CASE("Routes: health is ours, readiness the backend's") {
    RoutesOnly gateway;
    CHECK(gateway.ask(http::Request("GET", "/healthz")).status == 200);
    CHECK(gateway.ask(http::Request("GET", "/readyz?verbose")).status == 200);
    gateway.backend.is_ready = false;
    CHECK(gateway.ask(http::Request("GET", "/healthz")).status == 200);
    check_problem(gateway.ask(http::Request("GET", "/readyz")), 503, "not_ready", "retry");
}
