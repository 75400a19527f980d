#include "central/ingest/gateway/handshake_log.hpp"

#include <catch2/catch.hpp>

using namespace std::chrono_literals;
using tapline::gateway::HandshakeFault;
using tapline::gateway::HandshakeLog;

TEST_CASE("HandshakeLog: each kind of fault gets one line a minute, which counts the others") {
    HandshakeLog log;
    const auto line = [&log](HandshakeFault fault, std::chrono::seconds at) {
        return log.record(fault, "192.0.2.7", "why", HandshakeLog::Time(at)).value_or("");
    };
    CHECK(line(HandshakeFault::silent, 0s).empty());
    CHECK(line(HandshakeFault::broken, 0s) == "TLS handshake with 192.0.2.7 failed (broken): why");
    CHECK(line(HandshakeFault::broken, 1s).empty());
    CHECK_THAT(line(HandshakeFault::rejected, 2s), Catch::Contains("tls show"));
    CHECK(line(HandshakeFault::broken, 59s).empty());
    CHECK_THAT(line(HandshakeFault::broken, 60s), Catch::Contains("2 more"));
    CHECK_THAT(line(HandshakeFault::broken, 120s), Catch::EndsWith("why"));
}
