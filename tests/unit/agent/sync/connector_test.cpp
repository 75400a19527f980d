#include "agent/sync/link/connector.hpp"

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <catch2/catch.hpp>

namespace asio = boost::asio;
using namespace std::chrono_literals;
using asio::ip::tcp;
using tapline::sync::Connector;
using tapline::sync::Endpoints;

namespace {

/// One address that works, one that refuses, and one that drops packets because its queue is full.
struct ThreeAddresses {
    ThreeAddresses() {
        refusing.bind(any_port);
        dropping.listen(0);
        queued.connect(dropping.local_endpoint());
    }

    /// co_spawn can't pass on a Result, which has no default constructor.
    asio::awaitable<void> connect(Endpoints endpoints, std::chrono::milliseconds timeout) {
        result = co_await connector.connect(std::move(endpoints), timeout);
    }

    void start(Endpoints endpoints, std::chrono::milliseconds timeout) {
        auto done = [](const std::exception_ptr& failure) { CHECK_FALSE(failure); };
        asio::co_spawn(io, connect(std::move(endpoints), timeout), done);
    }

    asio::io_context io;
    tcp::endpoint any_port{asio::ip::address_v4::loopback(), 0};
    tcp::acceptor working{io, any_port};
    tcp::acceptor dropping{io, any_port};
    tcp::socket refusing{io, tcp::v4()};
    tcp::socket queued{io};
    Connector connector{io.get_executor()};
    Connector::Result result{std::unexpect};
};

}  // namespace

TEST_CASE_METHOD(ThreeAddresses, "Connector: dead addresses don't hide a working one") {
    start({dropping.local_endpoint(), refusing.local_endpoint(), working.local_endpoint()}, 30s);
    io.run();
    CHECK(result.value().remote_endpoint() == working.local_endpoint());
}

TEST_CASE_METHOD(ThreeAddresses, "Connector: attempts end at the timeout") {
    start({dropping.local_endpoint(), refusing.local_endpoint()}, 50ms);
    io.run_for(30s);
    CHECK_THAT(result.error_or(""), Catch::Contains("timed out"));
}

TEST_CASE_METHOD(ThreeAddresses, "Connector: attempts end when they are cancelled") {
    start({dropping.local_endpoint()}, 1h);
    io.poll();
    connector.cancel();
    io.run_for(30s);
    CHECK_THAT(result.error_or(""), Catch::Contains("cancelled"));
}

TEST_CASE("Connector: families alternate, so the limit never drops a whole one") {
    Endpoints resolved(40, tcp::endpoint(asio::ip::address_v6::loopback(), 1));
    resolved.emplace_back(asio::ip::address_v4::loopback(), 1);
    const Endpoints ordered = tapline::sync::connection_order(resolved);
    REQUIRE(ordered.size() == 32);
    CHECK(ordered[0] == resolved.front());
    CHECK(ordered[1] == resolved.back());
}
