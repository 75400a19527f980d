#include "central/ops/health/server_problems.hpp"

#include <catch2/catch.hpp>

#include "common/strings.hpp"

namespace tapline::health {

namespace {

State two_healthy_centrals() {
    State state;
    state.now = state.backup = state.offsite.newest = {1'795'176'000};
    Central central;
    central.first_seen = {state.now.utc_s - day_s};
    central.seen = state.now;
    central.fullest_disk = {"/", 1 << 30};
    central.clock_offset_ms = -5'000;
    central.certificates = {"a", "a", state.now.utc_s + 30 * day_s, state.now.utc_s + 180 * day_s};
    state.centrals.assign(2, central);
    return state;
}

std::string kinds_found(const State& state) {
    std::vector<std::string> kinds;
    for (const Problem& problem : find_problems(state)) {
        kinds.push_back(problem.kind);
    }
    return joined(kinds, " ");
}

TEST_CASE("ServerProblems.BeginJustPastTheirLimits") {
    State state = two_healthy_centrals();
    CHECK(kinds_found(state).empty());
    Central& other = state.centrals.back();
    --other.certificates.ends_s;
    --other.certificates.ca_ends_s;
    --other.fullest_disk.free_bytes;
    --other.clock_offset_ms;
    other.seen.utc_s -= 90;
    CHECK(kinds_found(state) == "server_certificate ca_certificate server_disk server_clock");
    --other.seen.utc_s;
    CHECK(kinds_found(state) == "central_silent");
}

TEST_CASE("ServerProblems.IncludeThePageAndItsOwnCertificate") {
    State state = two_healthy_centrals();
    PageState& page = state.centrals.back().page;
    page.certificate_ends_s = state.now.utc_s + 14 * day_s;
    CHECK(kinds_found(state).empty());
    page = {page.certificate_ends_s - 1, "its port is in use"};
    CHECK(kinds_found(state) == "page_certificate page_off");
}

TEST_CASE("ServerProblems.LeaveOutACentralThatANewMachineHasReplaced") {
    State state = two_healthy_centrals();
    state.centrals.back().seen.utc_s -= 2 * day_s;
    CHECK(kinds_found(state).empty());
}

TEST_CASE("ServerProblems.AllowACentralWithoutTheKeyOfTheCa") {
    State state = two_healthy_centrals();
    state.centrals.back().certificates.issuer_id = "";
    CHECK(kinds_found(state).empty());
    state.centrals.back().certificates.issuer_id = "b";
    CHECK(kinds_found(state) == "tls_differs");
}

TEST_CASE("ServerProblems.GiveANightlyBackupTimeToBeCopied") {
    State state = two_healthy_centrals();
    state.offsite = {{state.now.utc_s - 30 * hour_s}, "", {}};
    CHECK(kinds_found(state).empty());
    --state.offsite.required_since.utc_s;
    CHECK(kinds_found(state) == "backup_copy");
    state.offsite.newest = state.now;
    CHECK(kinds_found(state).empty());
}

TEST_CASE("ServerProblems.CountOnlyTheStandbysThatCommitsWaitFor") {
    const auto lacks = [](const char* setting) {
        return lacks_synchronous_standby({true, setting, {{"Pg-1", 0}, {"a\" (b", 0}}, {}});
    };
    for (const char* met : {"", "*", R"(x, "pg-1")", "ANY 2 (*)", R"(2("PG-1","a"" (b"))"}) {
        INFO(met);
        CHECK_FALSE(lacks(met));
    }
    for (const char* unmet : {"pg", "3 (*)", R"(FIRST 2 ("pg-1", x))"}) {
        INFO(unmet);
        CHECK(lacks(unmet));
    }
}

}  // namespace

}  // namespace tapline::health
