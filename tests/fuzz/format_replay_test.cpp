#include <random>

#include <catch2/catch.hpp>

#include "tests/fuzz/formats.hpp"
#include "tests/sqlite/files.hpp"

TEST_CASE("Fuzz: each file format accepts its seeds, and keeps its invariants when bytes change") {
    for (const auto& format : tapline::fuzz::all_formats()) {
        INFO(std::string(format.name));
        const auto seeds = format.seeds();
        for (const auto& seed : seeds) {
            CHECK(format.check(seed));
        }
        std::mt19937 random(7);
        int refused = 0;
        for (int round = 0; round < 60; ++round) {
            CAPTURE(round);
            std::string bytes = seeds[random() % seeds.size()];
            for (int change = 0; change <= round % 20; ++change) {
                bytes[random() % bytes.size()] = static_cast<char>(random());
            }
            if (round % 4 == 0) {
                bytes.resize(random() % bytes.size());
            }
            REQUIRE_NOTHROW(refused += format.check(bytes) ? 0 : 1);
        }
        CHECK(refused > 0);
    }
}

TEST_CASE("Fuzz: files that once broke an invariant no longer do") {
    for (const auto& format : tapline::fuzz::all_formats()) {
        const auto findings = std::filesystem::path(TAPLINE_REGRESSIONS) / format.name;
        if (!std::filesystem::exists(findings)) {
            continue;
        }
        for (const auto& file : std::filesystem::directory_iterator(findings)) {
            INFO(file.path());
            CHECK_NOTHROW(format.check(tapline::test::all_of(file.path())));
        }
    }
}
