#include "central/ops/health/pour_hours.hpp"

#include <random>

#include <catch2/catch.hpp>

namespace tapline::health {

namespace {

/// Every hour from 16:00 to midnight, on each `step`th day.
PourHours evenings(std::int64_t days, std::int64_t step = 1) {
    PourHours hours;
    for (std::int64_t day = 0; day < days; day += step) {
        for (std::int64_t hour = 16; hour < 24; ++hour) {
            add_hour(hours, day * 24 + hour);
        }
    }
    return hours;
}

TEST_CASE("PourHours.ABusyTapHasStoppedAfterSixHoursOfItsNeighbours") {
    const std::int64_t opening = 10 * 24 + 16;
    CHECK_FALSE(has_stopped(evenings(10), evenings(11), 0, opening + 4));
    CHECK(has_stopped(evenings(10), evenings(11), 0, opening + 5));
    CHECK_FALSE(has_stopped(evenings(10), evenings(11), opening + 1, opening + 5));
}

TEST_CASE("PourHours.AClosedBarAndAWeekendCounterHaveNotStopped") {
    CHECK_FALSE(has_stopped(evenings(10), evenings(10), 0, INT64_MAX));
    CHECK_FALSE(has_stopped(evenings(15, 7), evenings(28), 0, INT64_MAX));
}

TEST_CASE("PourHours.ATapIsJudgedOnlyAfterAWeekAndTwentyHours") {
    CHECK_FALSE(has_stopped({}, evenings(28), 0, INT64_MAX));
    CHECK_FALSE(has_stopped(evenings(7), evenings(28), 0, INT64_MAX));
    CHECK(has_stopped(evenings(8), evenings(28), 0, INT64_MAX));
    CHECK_FALSE(has_stopped(evenings(8, 7), evenings(28, 7), 0, INT64_MAX));
}

TEST_CASE("PourHours.FewerThanOneInAHundredWorkingTapsLookStoppedInFourWeeks") {
    std::mt19937 random(1);
    const PourHours bar = evenings(28);
    int false_alarms = 0;
    for (unsigned number = 0; number < 500; ++number) {
        const unsigned percent_of_hours = 5 + number % 95;
        PourHours tap;
        for (const std::int64_t hour : bar) {
            if (random() % 100 < percent_of_hours) {
                false_alarms += has_stopped(tap, bar, 0, hour - 1) ? 1 : 0;
                add_hour(tap, hour);
            }
        }
    }
    CHECK(false_alarms < 5);
}

}  // namespace

}  // namespace tapline::health
