#include "agent/sync/link/link_pace.hpp"

#include <catch2/catch.hpp>

#include "tests/support/syncer_bar.hpp"

namespace tapline::test {

TEST_CASE("BatchSize: it falls to one row while batches are lost, and grows back to 500") {
    sync::BatchSize size;
    for (const int expected : {125, 31, 7, 1, 1}) {
        size.lost(size.limits().rows);
        CHECK(size.limits().rows == expected);
    }
    for (const int expected : {2, 4, 8, 16, 32, 64, 128, 256, 500, 500}) {
        size.acked(size.limits().rows, 0ms);
        CHECK(size.limits().rows == expected);
    }
}

TEST_CASE("BatchSize: a slow link gets batches of five seconds, but latency doesn't starve it") {
    sync::BatchSize size;
    size.acked(1, 100ms);
    CHECK(size.limits().rows == 500);
    size.acked(500, 25s);
    CHECK(size.limits().rows == 100);
    size.acked(100, 4s);
    CHECK(size.limits().rows == 125);
    size.acked(1, 20s);
    CHECK(size.limits().rows == 32);
}

TEST_CASE("BatchSize: a refusal halves it down to its floor, and acks restore central's limits") {
    sync::BatchSize size;
    size.set_central_limits(4, 65'536);
    for (const int expected : {2, 1}) {
        CHECK(size.halve(size.limits().rows));
        CHECK(size.limits().rows == expected);
    }
    CHECK(size.limits().bytes == 16'384);
    CHECK_FALSE(size.halve(1));
    for (const int expected : {2, 4, 4}) {
        size.acked(1, 0ms);
        CHECK(size.limits().rows == expected);
    }
    CHECK(size.limits().bytes == 65'536);
}

TEST_CASE("outage_pause: it grows with the outage up to its limit") {
    using sync::outage_pause;
    using sync::RetryCost;
    CHECK(outage_pause(1min, RetryCost::low, 5min) == 1s);
    CHECK(outage_pause(24h, RetryCost::low, 5min) == 30s);
    CHECK(outage_pause(24h, RetryCost::low, 2s) == 2s);
    CHECK(outage_pause(1min, RetryCost::high, 5min) == 30s);
    CHECK(outage_pause(24h, RetryCost::high, 5min) == 5min);
}

TEST_CASE("Syncer: lost batches are sent again in smaller ones, which grow again") {
    Bar bar;
    bar.central.faults = {Fault::drop, Fault::hang};
    bar.file.pour_many(2'000);
    bar.start();
    bar.run(20s, 100ms);
    REQUIRE(bar.all_stored_once());
    const auto& batches = bar.central.batches;
    CHECK(batches.front().rows.size() == 31);
    CHECK(batches[batches.size() - 2].rows.size() > 400);
}

TEST_CASE("Syncer: a Retry-After of a day counts as ten minutes") {
    Bar bar;
    bar.central.refusal = problem(503, "overloaded", "retry");
    bar.central.refusal.retry_after = 24h;
    bar.central.faults = {Fault::refuse};
    bar.start();
    bar.pour();
    bar.run(9min, 10s);
    CHECK(bar.central.stored.empty());
    bar.run(7min, 10s);
    CHECK(bar.all_stored_once());
}

TEST_CASE("Syncer: rejected handshakes back off to five minutes, also in a small fleet") {
    auto with = options();
    with.backoff = BackoffLimits{};
    Bar bar(with);
    bar.central.directives.return_s = 0;
    bar.start();
    bar.central.hello_fault = Fault::untrusted;
    bar.run(1h, 2s);
    const int in_first_hour = bar.central.requests;
    CHECK(in_first_hour < 35);
    bar.run(1h, 2s);
    CHECK(bar.central.requests - in_first_hour == 12);
    bar.central.hello_fault = Fault::none;
    bar.pour();
    bar.run(302s, 2s);
    CHECK(bar.all_stored_once());
}

TEST_CASE("Syncer: a metered link is quiet while idle, and pours don't wait for its heartbeat") {
    auto with = options();
    with.idle_heartbeat = 30min;
    Bar bar(with);
    bar.start();
    bar.run(130min, 10s);
    CHECK(bar.central.hellos.size() == 5);
    CHECK(bar.central.hellos.back().heartbeat_s == 1'800);
    CHECK(bar.syncer.stuck_at() == nullptr);

    SECTION("a pour is followed by a hello, by which central tells copies apart") {
        bar.pour();
        CHECK(bar.central.hellos.size() == 6);
        CHECK(bar.central.hellos.back().depth == 0);
    }
    SECTION("the end of a hold is noticed at central's pace") {
        bar.central.directives.hold = true;
        bar.pour();
        bar.pour();
        bar.central.directives.hold = false;
        bar.run(70s, 1s);
    }
    SECTION("an outage costs no more than the heartbeats, and a pour ends the pause") {
        bar.central.hello_fault = Fault::drop;
        bar.run(2h, 10s);
        const int before = bar.central.requests;
        bar.run(2h, 10s);
        CHECK(bar.central.requests - before <= 4);
        bar.central.hello_fault = Fault::none;
        bar.pour();
        bar.run(2s);
    }
    CHECK(bar.all_stored_once());
}

}  // namespace tapline::test
