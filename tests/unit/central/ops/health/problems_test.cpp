#include "central/ops/health/problems.hpp"

#include <catch2/catch.hpp>

#include "central/ops/health/kinds.hpp"

namespace tapline::health {

namespace {

constexpr When noon{1'795'176'000};

TEST_CASE("Problems.NameTheCauseOfADeviceAndNotItsSymptom") {
    Device device;
    device.heard = {noon.utc_s - 180};
    device.free_bytes = 256 << 20;
    CHECK(problems_of(device, noon, false).empty());
    --device.heard.utc_s;
    CHECK(problems_of(device, noon, false).at(0).kind == "silent");
    device.pending_since = noon;
    CHECK(problems_of(device, noon, false).back().kind == "pending");
    CHECK(severity_of(problems_of(device, noon, false).back()) == ProblemSeverity::warning);
    device.unsent = 1;
    CHECK(severity_of(problems_of(device, noon, false).back()) == ProblemSeverity::critical);
    device.status = "retired";
    CHECK(problems_of(device, noon, false).empty());
}

TEST_CASE("Problems.LetAMeteredDeviceMissTwoOfItsHellos") {
    Device device;
    device.heartbeat_s = 1'800;
    device.heard = {noon.utc_s - 3'660};
    CHECK(problems_of(device, noon, false).empty());
    --device.heard.utc_s;
    CHECK(problems_of(device, noon, false).at(0).kind == "silent");
}

TEST_CASE("Problems.OfEveryKindHaveASummaryAndARemedy") {
    for (const Kind& kind : all_kinds()) {
        INFO(kind.name);
        const Problem problem{
            .kind = std::string(kind.name), .detail = "its", .advice = "the device's own"};
        CHECK_FALSE(summary_of(problem).empty());
        CHECK_FALSE(remedy_of(problem).empty());
    }
}

TEST_CASE("Problems.KeepNamesAsOneLineOfText") {
    const Problem problem{"pending", "a b", {}, "{1}\x1b\n"};
    CHECK_THAT(summary_of(problem), Catch::StartsWith("{1}\\x1b") && !Catch::Contains("\n"));
    CHECK_THAT(remedy_of(problem), Catch::EndsWith("approve 'a b'"));
}

TEST_CASE("Problems.KeepTheKeyOfAFindingWhileItsFiguresChange") {
    Device device;
    device.findings = {
        {"temperature", "", "81", "", "", noon}, {"new_check", "", "", "", "critical", noon}};
    const auto before = problems_of(device, noon, false);
    device.findings[0].text = "85";
    CHECK(problems_of(device, noon, false).at(0).key == before.at(0).key);
    CHECK(before.at(0).key != before.at(1).key);
    CHECK(severity_of(before.at(0)) == ProblemSeverity::warning);
    CHECK(severity_of(before.at(1)) == ProblemSeverity::critical);
}

TEST_CASE("Problems.ClaimNothingAboutAPartThatWasNotRead") {
    State state;
    state.now = noon;
    state.unread = {{"safety", {"locked"}}, {"devices", {"locked"}}};
    CHECK(find_problems(state).back().kind == "unread");
    for (const char* kind : {"backup", "silent", "idle"}) {
        CHECK_FALSE(was_checked(state, kind));
    }
    CHECK(was_checked(state, "quarantine"));
}

}  // namespace

}  // namespace tapline::health
