#include "central/web/text/search_input.hpp"

#include <catch2/catch.hpp>

#include "central/ingest/pours/flags.hpp"
#include "central/web/text/i18n.hpp"
#include "common/error.hpp"

namespace tapline::page {

TEST_CASE("Days are understood in every language of the page") {
    for (const char* typed : {"Last  Friday", "am letzten Freitag", "В прошлую пятницу"}) {
        CHECK(day_in_english(typed) == "last friday");
    }
    CHECK(day_in_english("Вчера") == "yesterday");
    CHECK(day_in_english("3.1.2026") == "2026-01-03");
    CHECK(day_in_english("next friday") == "next friday");
}

TEST_CASE("Either time of a search may be left out") {
    CHECK(minutes_of_day("", "") == pours::MinuteRange{});
    CHECK(minutes_of_day("", "23:59") == pours::MinuteRange{std::nullopt, 1'439});
    CHECK(minutes_of_day("23:00", "01:00") == pours::MinuteRange{1'380, 60});
}

TEST_CASE("A malformed time of day is refused") {
    const std::string time = GENERATE(as<std::string>(), "24:00", "12:60", "-1:00", "12:0x", "12");
    CHECK_THROWS_AS(minutes_of_day(time, ""), Error);
}

TEST_CASE("Every flag has a title, and every reported flag has advice") {
    for (const std::string& name : pours::flag_names(INT32_MAX)) {
        CHECK(translations_for("en").has("flag." + name));
    }
    for (const std::string& name : pours::flag_names(pours::reported_flags)) {
        CHECK(translations_for("en").has("advice." + name));
    }
}

}  // namespace tapline::page
