// When a running change tells of its progress.
#include "central/ops/change/notices/notice.hpp"

#include <catch2/catch.hpp>

TEST_CASE("Hourly: a progress notice is due once an hour, counted from the last one") {
    tapline::change::Hourly hourly;
    const auto begun = std::chrono::steady_clock::now();
    const auto due_after = [&](int minutes) {
        return hourly.is_due(begun + std::chrono::minutes(minutes));
    };
    CHECK(!due_after(30));
    CHECK(due_after(70));
    CHECK(!due_after(129));
    CHECK(due_after(130));
}
