// Whether the right guest pays the right amount when nothing fails, and whether the oracle notices
// wrong charges. storm_pgtest.cpp runs the same oracle with faults.
#include <chrono>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "common/spdlog.hpp"
#include "common/strings.hpp"
#include "tests/sim/storm.hpp"
#include "tests/support/long_run.hpp"
#include "tests/support/report.hpp"

namespace tapline::test {

TEST_CASE("Charges: without faults a pour waits only if its interval contains a change") {
    spdlog::set_level(spdlog::level::off);
    StormOptions options;
    options.revision = GENERATE(BarRevision::r0001, BarRevision::r0016);
    options.faults = false;
    options.devices = is_long_run() ? 20 : 4;
    options.pours = is_long_run() ? 5'000 : 120;
    options.length = std::chrono::minutes(is_long_run() ? 120 : 15);
    Storm storm(storm_seed(), options);
    storm.run();
    const auto charges = storm.charges();
    report(fmt::format("no faults, {}\n{}", storm.words(), charges.summary()));
    INFO(joined(storm.wrong(), "\n"));
    CHECK(storm.wrong().empty());
    CHECK(charges.charged > options.pours * 3 / 4);
    // At 0016 the tap's amount may tell the price, so nothing need wait there.
    CHECK((charges.waited > 0 || options.revision == BarRevision::r0016));
}

TEST_CASE("Charges: the oracle fails a central that guesses") {
    spdlog::set_level(spdlog::level::off);
    StormOptions options;
    options.guess_uncertain = true;
    options.restores = false;
    options.devices = 4;
    options.pours = 300;
    options.length = std::chrono::minutes(30);
    Storm storm(first_storm_seed, options);
    storm.run();
    const auto charges = storm.charges();
    report(fmt::format("uncertain_pours = guess: {}", charges.summary()));
    CHECK_THAT(joined(storm.wrong(), "\n"), Catch::Contains("charged wrongly: "));
    CHECK(charges.waited_by_code.count("assignment_uncertain") == 0);

    storm.connect().run("UPDATE tapline.receipt SET flags = 0, latest_at = earliest_at");
    CHECK(storm.charges().wrong == charges.wrong);
    CHECK_THAT(joined(storm.wrong(), "\n"), Catch::Contains("outside its interval: "));
}

}  // namespace tapline::test
