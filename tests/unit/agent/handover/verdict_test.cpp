#include "agent/handover/verdict.hpp"

#include <catch2/catch.hpp>

using namespace std::chrono_literals;

namespace tapline::test {

using doctor::Verdict;
using handover::Evidence;
using handover::OldServer;

namespace {

doctor::TapProgram by_systemd() {
    doctor::TapProgram program;
    program.pid = 812;
    program.name = "process 812 (/usr/bin/python3)";
    program.unit = "beer-tap-controller.service";
    program.user = "cybeer";
    program.settings.file = "/etc/beer-tap/device.env";
    program.settings.server = doctor::Variable{"http://hub:8000", "/etc/beer-tap/device.env"};
    return program;
}

/// All that is needed to call the loop off.
Evidence quiet() {
    Evidence evidence;
    evidence.programs = {by_systemd()};
    evidence.unsent_pour = 8;
    evidence.server = OldServer::answers;
    evidence.bait = 7;
    evidence.watched = 45s;
    return evidence;
}

bool has(const std::string& text, const std::string& part) {
    return text.find(part) != std::string::npos;
}

}  // namespace

TEST_CASE("A loop is off when nobody marked a pour while its program ran and its server answered") {
    const auto check = judge(quiet());
    CHECK(check.verdict == Verdict::ok);
    CHECK(has(check.measured, "process 812"));
    CHECK(has(check.measured, "http://hub:8000"));
}

TEST_CASE("A mark by somebody else means that it runs, whatever else is known") {
    auto evidence = quiet();
    evidence.mark = journal::Mark{7, "rejected", 0};
    evidence.watched = 3'200ms;
    auto check = judge(evidence);
    CHECK(check.verdict == Verdict::fail);
    CHECK(has(check.measured, "marked pour 7 as `rejected` after 3.2 s (the test pour)"));
    evidence.mark = journal::Mark{5, "new", 2};
    evidence.programs.clear();
    evidence.server = OldServer::not_known;
    check = judge(evidence);
    CHECK(check.verdict == Verdict::fail);
    CHECK(has(check.measured, "raised the attempts of pour 5 by 2"));
}

TEST_CASE("What proves nothing is unknown, and says why") {
    auto evidence = quiet();
    evidence.programs.clear();
    CHECK(judge(evidence).verdict == Verdict::unknown);
    CHECK(has(judge(evidence).what_to_do, "Start the tap's program"));

    evidence = quiet();
    evidence.server = OldServer::silent;
    CHECK(judge(evidence).verdict == Verdict::unknown);
    CHECK(has(judge(evidence).measured, "http://hub:8000 doesn't answer"));
    evidence.server = OldServer::not_known;
    CHECK(judge(evidence).verdict == Verdict::unknown);
    CHECK(has(judge(evidence).measured, "SERVER_URL"));
}

TEST_CASE("The test pour alone never proves that the loop is off") {
    auto evidence = quiet();
    evidence.unsent_pour.reset();
    evidence.programs.front().settings.interval = doctor::Variable{"31536000", "the environment"};
    CHECK(judge(evidence).verdict == Verdict::unknown);
    CHECK(has(judge(evidence).what_to_do, "pour a glass"));
}

TEST_CASE("A watch shorter than a round and its time-out proves nothing") {
    auto evidence = quiet();
    evidence.watched = 24'999ms;
    CHECK(judge(evidence).verdict == Verdict::unknown);
    CHECK(has(judge(evidence).what_to_do, "--timeout 25"));
    evidence.watched = 25s;
    CHECK(judge(evidence).verdict == Verdict::ok);

    // Another interval is set: then that counts, unless it was meant to switch the loop off.
    evidence.programs[0].settings.interval = doctor::Variable{"60", "its environment"};
    CHECK(judge(evidence).verdict == Verdict::unknown);
    CHECK(has(judge(evidence).what_to_do, "--timeout 70"));
    evidence.programs[0].settings.interval = doctor::Variable{"31536000", "its environment"};
    CHECK(judge(evidence).verdict == Verdict::ok);
}

}  // namespace tapline::test
