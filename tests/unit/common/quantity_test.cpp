#include "common/quantity.hpp"

#include <catch2/catch.hpp>

#include "common/config.hpp"

namespace tapline {

TEST_CASE("Quantity: whole numbers are decimal") {
    CHECK(parse_whole_number("0500") == 500);
    CHECK(parse_whole_number(" +08 ") == 8);
    CHECK(parse_whole_number("0x10") == 16);
    for (const char* text : {"", "1.0", "1,000", "+-1", "0x-1", "9223372036854775808"}) {
        CHECK_FALSE(try_whole_number(text));
    }
}

TEST_CASE("Quantity: a volume has many spellings, and an unclear one is refused with its cause") {
    for (const char* text : {"500", "0500", "500ml", "50 cl", "0,5l", "0.500 L"}) {
        CHECK(parse_volume_ml(text) == 500);
    }
    CHECK_THROWS_WITH(parse_volume_ml("0.5"), Catch::Contains("needs a unit"));
    CHECK_THROWS_WITH(parse_volume_ml("1.000ml"), Catch::Contains("ambiguous"));
    CHECK_THROWS_WITH(parse_volume_ml("400.5ml"), Catch::Contains("whole number of ml"));
    CHECK_THROWS_WITH(parse_volume_ml("1 cup"), Catch::Contains("unknown unit"));
}

TEST_CASE("Quantity: gallons, pints and ounces need their system, by name or by the setting") {
    CHECK_THROWS_WITH(parse_volume_ml("1 pint"), Catch::Contains("US or an imperial"));
    CHECK(parse_volume_ml("1 pint", Units::us) == 473);
    CHECK(parse_volume_ml("1 pint", Units::imperial) == 568);
    CHECK(parse_volume_ml("15.5 US gal", Units::imperial) == 58'674);
    CHECK(parse_volume_ml("11 imp gal") == 50'007);
    CHECK(parse_volume_ml("19l", Units::us) == 19'000);
    CHECK(parse_volume_ml("500", Units::us) == 500);
}

TEST_CASE("Quantity: a volume is shown rounded, but never as none") {
    CHECK(serving_measure(473, Units::us).text() == "16.0 fl oz");
    CHECK(serving_measure(568, Units::imperial).text() == "20.0 fl oz");
    CHECK(bulk_measure(473, Units::metric).text() == "0.47 l");
    CHECK(bulk_measure(-58'674, Units::us).text() == "-15.50 gal");
    CHECK(bulk_measure(1, Units::imperial).text() == "0.01 gal");
}

TEST_CASE("Quantity: a duration is never rounded, and never overflows") {
    const std::chrono::minutes minute(1);
    for (const char* text : {"90m", "90 min", "1.5h", "5400s", "5400000ms"}) {
        CHECK(parse_duration_in(minute, text) == 90);
    }
    CHECK(parse_duration_in(minute, "999999999d") == 1'439'999'998'560);
    for (const char* text : {"90s", "90", "-1m", "1000000000d", "m"}) {
        CHECK_THROWS(parse_duration_in(minute, text));
    }
}

TEST_CASE("Quantity: a setting takes a duration if its name ends with a unit") {
    auto file = ConfigFile::parse("idle_s = '2min'\nrows_per_s = '2min'\njobs = '2min'", "test");
    CHECK(file.integer("idle_s", 0, 120) == 120);
    CHECK_THROWS(file.integer("idle_s", 0, 119));
    CHECK_THROWS(file.integer("rows_per_s", 0, 120));
    CHECK_THROWS(file.integer("jobs", 0, 120));
}

}  // namespace tapline
