#include "agent/endpoint/credit.hpp"

#include <limits>

#include <catch2/catch.hpp>

namespace tapline::test {

using endpoint::Credit;
using endpoint::DebtTracker;
using journal::UnchargedPour;

namespace {

constexpr std::int64_t second_us = 1'000'000;
constexpr std::int64_t minute_us = 60 * second_us;
constexpr std::int64_t day_us = 24 * 60 * minute_us;
constexpr std::int64_t now_us = 20'000 * day_us;
constexpr Credit credit_of_250{25'000, 0, 50, 2, 20, 498};

UnchargedPour waiting_pour(std::int64_t age_us, const std::string& card = "aa01") {
    return {"pour", card, 1, 100, 5'000, false, now_us - age_us, false};
}

/// The visit opened ten minutes ago.
endpoint::Grant grant_for(const std::string& guest, const std::string& visit) {
    return {credit_of_250, {guest, visit}, now_us - 10 * minute_us, now_us};
}

std::int64_t debt_after_restart(const UnchargedPour& pour, std::int64_t device_now_us = now_us) {
    DebtTracker tracker;
    tracker.observe({pour});
    return tracker.debt_cents({pour}, {"aa01", 1}, grant_for("guest", "visit"), device_now_us);
}

}  // namespace

TEST_CASE("A pour is allowed down to exactly min_start_ml", "[endpoint]") {
    CHECK(subtract_debt(credit_of_250, 10'001).max_volume_ml == 297);
    CHECK(subtract_debt(credit_of_250, 23'900).max_volume_ml == 20);
    CHECK(allows_pour(subtract_debt(credit_of_250, 23'900)));
    CHECK_FALSE(allows_pour(subtract_debt(credit_of_250, 23'901)));
    CHECK(subtract_debt(credit_of_250, 99'000).max_volume_ml == 0);
}

TEST_CASE("An overdraft extends a pour but does not start one", "[endpoint]") {
    const Credit credit{25'000, 10'000, 50, 2, 20, 698};
    CHECK(subtract_debt(credit, 24'950).max_volume_ml == 199);
    CHECK(allows_pour(subtract_debt(credit, 24'950)));
    CHECK_FALSE(allows_pour(subtract_debt(credit, 24'951)));
}

TEST_CASE("The volume never exceeds what the backend granted", "[endpoint]") {
    CHECK(subtract_debt(Credit{25'000, 0, 50, 2, 20, 100}, 50).max_volume_ml == 100);
    CHECK_FALSE(allows_pour(subtract_debt(Credit{25'000, 0, 0, 0, 0, 100}, 50)));
}

TEST_CASE("A pour belongs to the guest who was authorised before it", "[endpoint]") {
    DebtTracker tracker;
    tracker.record_grant({"AA 01", 1}, {"first", "visit 1"});
    std::vector<UnchargedPour> pours{waiting_pour(second_us)};
    const auto debt = [&](const char* card, const char* guest, const char* visit) {
        tracker.observe(pours);
        tracker.record_grant({card, 1}, {guest, visit});
        return tracker.debt_cents(pours, {card, 1}, grant_for(guest, visit), now_us);
    };
    CHECK(debt("aa01", "next holder", "visit 2") == 0);
    CHECK(debt("aa01", "next holder", "visit 2") == 0);
    CHECK(debt("replacement", "first", "visit 1") == 5'000);
    CHECK(debt("bb02", "first", "visit 3") == 5'000);
    pours[0].quarantined = true;
    CHECK(debt("bb02", "first", "visit 3") == 0);
    CHECK(debt("aa01", "first", "visit 1") == 5'000);
}

TEST_CASE("After a restart a pour is attributed by its card and age", "[endpoint]") {
    CHECK(debt_after_restart(waiting_pour(minute_us, "AA 01")) == 5'000);
    CHECK(debt_after_restart(waiting_pour(minute_us, "bb02")) == 0);
    CHECK(debt_after_restart(waiting_pour(10 * minute_us + 5 * second_us)) == 5'000);
    CHECK(debt_after_restart(waiting_pour(10 * minute_us + 6 * second_us)) == 0);
    for (const std::int64_t behind_us : {day_us, -day_us}) {
        CHECK(debt_after_restart(waiting_pour(behind_us + minute_us), now_us - behind_us) == 5'000);
        CHECK(
            debt_after_restart(waiting_pour(behind_us + 11 * minute_us), now_us - behind_us) == 0
        );
    }
}

TEST_CASE("A pour with a doubtful time counts as long as it waits", "[endpoint]") {
    std::vector pours{waiting_pour(day_us), waiting_pour(day_us), waiting_pour(7 * day_us + 1)};
    pours[0].recorded_us.reset();
    pours[1].clock_unreliable = true;
    for (auto& pour : pours) {
        CHECK(debt_after_restart(pour) == 5'000);
        pour.quarantined = true;
        CHECK(debt_after_restart(pour) == 0);
    }
    CHECK(debt_after_restart(waiting_pour(7 * day_us)) == 0);
}

TEST_CASE("Absurd rows neither add credit nor overflow", "[endpoint]") {
    UnchargedPour pour = waiting_pour(minute_us);
    pour.price_cents = -1;
    CHECK(debt_after_restart(pour) == 100 * 50);
    pour.volume_ml = -100;
    CHECK(debt_after_restart(pour) == 0);
    pour.volume_ml = std::numeric_limits<std::int64_t>::max();
    CHECK(debt_after_restart(pour) > 25'000);
    pour.price_cents = pour.volume_ml;
    CHECK(debt_after_restart(pour) == endpoint::max_amount);
}

}  // namespace tapline::test
