#include "agent/doctor/tap_health.hpp"

#include <catch2/catch.hpp>

namespace tapline::test {

namespace {

/// The machine has been up for 1,000 s, and a helper of the tap runs in a unit of its own.
doctor::TapFacts tap_with_unit(const char* active, const char* sub) {
    doctor::TapFacts facts;
    facts.handed_over = facts.has_endpoint = true;
    facts.uptime = std::chrono::seconds(1'000);
    facts.programs.emplace_back().unit = "display.service";
    facts.unit = doctor::UnitState{"tap.service", {{"ActiveState", active}, {"SubState", sub}}};
    return facts;
}

std::string tap_verdict(const doctor::TapFacts& facts) {
    return std::string(checks::name_of(doctor::evaluate_tap_program(facts).verdict));
}

}  // namespace

TEST_CASE("The tap's unit decides whether its program runs", "[tap_program]") {
    CHECK(tap_verdict(tap_with_unit("active", "running")) == "ok");
    CHECK(tap_verdict(tap_with_unit("failed", "failed")) == "fail");
    CHECK(tap_verdict(tap_with_unit("activating", "auto-restart")) == "fail");
    CHECK(tap_verdict(tap_with_unit("activating", "start-pre")) == "unknown");
    CHECK(tap_verdict(tap_with_unit("deactivating", "stop-sigterm")) == "unknown");
    auto stopped = tap_with_unit("inactive", "dead");
    CHECK(tap_verdict(stopped) == "fail");
    SECTION("After a boot it waits for the network") {
        stopped.unit->properties["Job"] = "87";
        CHECK(tap_verdict(stopped) == "unknown");
    }
    SECTION("A technician runs the program by hand") {
        stopped.programs.emplace_back();
        CHECK(tap_verdict(stopped) == "ok");
    }
}

TEST_CASE("A program that keeps crashing is dead also between its crashes", "[tap_program]") {
    const auto verdict = [](const char* restarts, const char* started_us) {
        auto facts = tap_with_unit("active", "running");
        facts.unit->properties["NRestarts"] = restarts;
        facts.unit->properties["ActiveEnterTimestampMonotonic"] = started_us;
        return tap_verdict(facts);
    };
    CHECK(verdict("3", "971000000") == "fail");
    CHECK(verdict("3", "970000000") == "ok");
    CHECK(verdict("2", "999000000") == "ok");
}

TEST_CASE("A missing process fails only where the program would be seen", "[tap_program]") {
    doctor::TapFacts facts;
    CHECK(tap_verdict(facts) == "skip");
    facts.handed_over = true;
    CHECK(tap_verdict(facts) == "unknown");
    facts.has_endpoint = true;
    CHECK(tap_verdict(facts) == "fail");
    facts.sees_all_processes = false;
    CHECK(tap_verdict(facts) == "unknown");
    facts.programs.emplace_back();
    CHECK(tap_verdict(facts) == "ok");
}

}  // namespace tapline::test
