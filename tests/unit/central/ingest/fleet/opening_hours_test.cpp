#include "central/ingest/fleet/devices/opening_hours.hpp"

#include <map>
#include <string>

#include <catch2/catch.hpp>

#include "common/error.hpp"

namespace tapline::fleet {

namespace {

TEST_CASE("OpeningHours.ANightBelongsToTheDayOnWhichItBegins") {
    CHECK(parse_opening_hours("mon 17:00-01:30") == OpeningHours{{1'020, 1'530}});
    CHECK(parse_opening_hours("sun 22:00-04:00") == OpeningHours{{9'960, 10'320}});
    CHECK(parse_opening_hours("mon 06:00-06:00") == OpeningHours{{360, 1'800}});
}

TEST_CASE("OpeningHours.ArePrintedInAFormThatReadsBack") {
    const std::map<std::string, std::string> printed{
        {"Closed", "closed"},
        {"daily 0:00-0:00", "mon-sun 00:00-24:00"},
        {"Fri - Mon 17:00 - 2:00;", "mon 17:00-02:00; fri-sun 17:00-02:00"},
        {"wed, tue 18:00-24:00, 12:00-14:00", "tue-wed 12:00-14:00,18:00-24:00"}};
    for (const auto& [typed, expected] : printed) {
        CHECK(format_opening_hours(parse_opening_hours(typed)) == expected);
        CHECK(parse_opening_hours(expected) == parse_opening_hours(typed));
    }
}

TEST_CASE("OpeningHours.RefuseWhatIsMalformedOrOverlaps") {
    for (const char* text :
         {"",
          "mon",
          "17:00-23:00",
          "montag 17:00-23:00",
          "mon-tue-wed 17:00-23:00",
          "mon 17-23",
          "mon 17:00",
          "mon 17:60-23:00",
          "mon 17:00-24:01",
          "mon 24:00-02:00",
          "mon 1x:00-23:00",
          "mon 17:00-:30",
          "mon 99999999999:00-23:00",
          "mon 17:00-23:00, tue 17:00-23:00",
          "daily 17:00-01:00; fri 17:00-04:00",
          "sun 22:00-04:00; mon 03:59-12:00"}) {
        INFO(text);
        CHECK_THROWS_AS(parse_opening_hours(text), Error);
    }
}

TEST_CASE("OpeningHours.HaveALimitedNumberOfPeriods") {
    const std::string most = "daily 1:00-2:00,3:00-4:00,5:00-6:00,7:00-8:00";
    CHECK(parse_opening_hours(most).size() == max_opening_periods);
    CHECK_THROWS_AS(parse_opening_hours(most + "; mon 9:00-10:00"), Error);
}

}  // namespace

}  // namespace tapline::fleet
