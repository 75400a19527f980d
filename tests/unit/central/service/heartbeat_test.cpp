// Central's messages to systemd's watchdog, over a real socket and with a real parser thread.
#include "central/service/heartbeat.hpp"

#include <future>
#include <string>

#include <unistd.h>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/local/datagram_protocol.hpp>
#include <boost/asio/post.hpp>
#include <catch2/catch.hpp>

#include "tests/support/within.hpp"

using namespace std::chrono_literals;

TEST_CASE("Heartbeat: the watchdog isn't fed while the thread that reads batches hangs") {
    using Datagrams = boost::asio::local::datagram_protocol;
    boost::asio::io_context io{1};
    const auto work = boost::asio::make_work_guard(io);
    const auto name = "tapline-heartbeat-" + std::to_string(::getpid());
    Datagrams::socket systemd(io, Datagrams::endpoint('\0' + name));
    const tapline::Notifier notifier([&](const std::string& key) -> std::optional<std::string> {
        if (key == "NOTIFY_SOCKET") {
            return '@' + name;
        }
        return key == "WATCHDOG_USEC" ? std::optional<std::string>("10000") : std::nullopt;
    });
    boost::asio::thread_pool parsers{1};
    tapline::cli::Heartbeat heartbeat(io, parsers, notifier);
    const auto is_fed = [&] {
        io.poll();
        return systemd.available() > 0;
    };

    std::promise<void> go_on;
    boost::asio::post(parsers, [hang = go_on.get_future()] { hang.wait(); });
    heartbeat.start();
    CHECK_FALSE(tapline::test::within(200ms, is_fed));
    go_on.set_value();
    CHECK(tapline::test::within(30s, is_fed));
    parsers.join();
}
