// Storms: see storm.hpp. TAPLINE_TEST_SEED chooses the seed, TAPLINE_TEST_LOG a file for everything
// that happens; TAPLINE_LONG makes it 200 agents and over 50,000 pours at each revision.
// TAPLINE_SIM_AGENTS gives a long run fewer agents, and so fewer pours.
#include <chrono>
#include <cstdlib>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "common/spdlog.hpp"
#include "common/strings.hpp"
#include "tests/sim/storm.hpp"
#include "tests/sim/virtual_process.hpp"
#include "tests/support/long_run.hpp"
#include "tests/support/report.hpp"

namespace tapline::test {

namespace {

StormOptions usual_size() {
    StormOptions options;
    if (!is_long_run()) {
        options.devices = 6;
        options.pours = 360;
        return options;
    }
    const char* agents = std::getenv("TAPLINE_SIM_AGENTS");
    options.devices = agents != nullptr ? std::stoi(agents) : 200;
    options.pours = 350 * options.devices;
    options.length = std::chrono::hours(2);
    return options;
}

std::string in_lines(const std::vector<std::string>& lines) {
    return joined(lines, "\n");
}

}  // namespace

TEST_CASE("Storm.EveryPromisedPourIsSettledOnceWhateverClocksNetworkCardsPowerAndCentralDo") {
    spdlog::set_level(spdlog::level::off);
    const auto seed = storm_seed();
    INFO(
        "repeat it: TAPLINE_TEST_SEED=" << seed << (is_long_run() ? " TAPLINE_LONG=1" : "")
                                        << " sim_tests 'Storm.Every*'"
    );
    const auto began = std::chrono::steady_clock::now();
    StormOptions options = usual_size();
    SECTION("0001") {
        options.revision = BarRevision::r0001;
    }
    SECTION("0016") {
        options.revision = BarRevision::r0016;
    }
    SECTION("fallback") {
        options.revision = BarRevision::r0016;
        options.backend_fallback = true;
        options.pours *= is_long_run() ? 2 : 1;
    }
    Storm storm(seed, options);
    storm.run();
    const RealTime real_time;
    const std::chrono::duration<double> took = std::chrono::steady_clock::now() - began;
    report(fmt::format("storm in {:.0f} s: {}", took.count(), storm.words()));
    const auto charges = storm.charges();
    report(charges.summary());
    CHECK(charges.charged > (is_long_run() ? 250 * options.devices : options.pours / 2));
    CHECK((charges.booked_by_backend > options.pours / 20) == options.backend_fallback);
    const auto wrong = storm.wrong();
    INFO(in_lines(wrong));
    CHECK(wrong.empty());
}

TEST_CASE("Storm.ASeedRepeatsItself") {
    spdlog::set_level(spdlog::level::off);
    const auto run = [](std::uint64_t seed) {
        StormOptions options;
        options.revision = BarRevision::r0016;
        options.devices = is_long_run() ? 200 : 4;
        options.pours = 30 * options.devices;
        options.length = std::chrono::minutes(30);
        Storm storm(seed, options);
        storm.run();
        return std::pair(storm.log().digest(), storm.log().lines());
    };
    const auto once = run(first_storm_seed);
    CHECK(once == run(first_storm_seed));
    CHECK(once != run(first_storm_seed + 1));
}

TEST_CASE("Storm.TheOracleSeesWhatIsTakenFromCentralOrChangedThere") {
    spdlog::set_level(spdlog::level::off);
    StormOptions options;
    options.devices = 2;
    options.pours = 40;
    options.length = std::chrono::minutes(20);
    Storm storm(first_storm_seed, options);
    storm.run();
    REQUIRE(in_lines(storm.wrong()).empty());
    auto session = storm.connect();
    const auto seen = [&](const std::string& sql) {
        session.run("BEGIN");
        session.run(sql);
        session.run("COMMIT");
        return in_lines(storm.wrong());
    };
    CHECK_THAT(
        seen("UPDATE pours SET volume_ml = volume_ml + 1 WHERE pour_id ="
             " (SELECT min(pour_id::text)::uuid FROM pours)"),
        Catch::Contains("differs: ") && Catch::Contains("receipts: ")
    );
    CHECK_THAT(
        seen("UPDATE guests SET balance = balance + 0.01 WHERE guest_id ="
             " (SELECT min(guest_id::text)::uuid FROM guests)"),
        Catch::Contains("money: ")
    );
    CHECK_THAT(seen("UPDATE kegs SET current_volume_ml = 1"), Catch::Contains("beer: "));
    CHECK_THAT(
        seen("UPDATE tapline.cursor SET cursor = cursor - 1 WHERE cursor > 0"),
        Catch::Contains("cursor: ")
    );
    CHECK_THAT(
        seen("UPDATE pours SET client_tx_id = 'nobody' WHERE pour_id ="
             " (SELECT max(pour_id::text)::uuid FROM pours)"),
        Catch::Contains("invented: ") && Catch::Contains("lost: ") && Catch::Contains("not sent: ")
    );
}

TEST_CASE("Storm.TheOracleSeesTapsThatDontSyncWhatTheyPromise") {
    spdlog::set_level(spdlog::level::off);
    StormOptions options;
    options.full = false;
    Storm storm(first_storm_seed, options);
    storm.run();
    const auto wrong = in_lines(storm.wrong());
    INFO(wrong);
    CHECK_THAT(wrong, Catch::Contains("lost: "));
}

}  // namespace tapline::test
