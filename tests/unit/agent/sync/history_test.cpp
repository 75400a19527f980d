#include "agent/service/history.hpp"

#include <catch2/catch.hpp>
#include <fmt/format.h>

using namespace std::chrono_literals;

namespace tapline::service {

namespace {

HistoryEvent warning(std::string text) {
    return {"2026-11-20T18:00:00.000Z", "warning", std::move(text)};
}

/// Starts an agent on what the previous one has stored, and returns the kind of that start.
std::string restart(History& history, const std::string& boot) {
    history = History::decode(history.encode()).value();
    history.add_start({}, boot, "1.0");
    return history.events().back().kind;
}

}  // namespace

TEST_CASE("A start says how the previous run ended", "[history]") {
    History history;
    CHECK(restart(history, "first boot") == "start");
    CHECK(restart(history, "first boot") == "start_after_crash");
    CHECK(restart(history, "second boot") == "start_after_power_loss");
    history.add_stop({});
    CHECK(restart(history, "third boot") == "start");
    CHECK(history.events().size() == 5);
}

TEST_CASE("A lasting problem is recorded once, and again after it has paused", "[history]") {
    History history;
    MonoTime now;
    CHECK(history.add_problem(warning("no answer; next try in 1 s"), now));
    for (int hour = 0; hour < 48; ++hour) {
        now += History::repeat_window - 1ms;
        CHECK_FALSE(
            history.add_problem(warning(fmt::format("no answer; next try in {} s", hour)), now)
        );
    }
    CHECK(history.add_problem(warning("no answer; next try in 1 s"), now + History::repeat_window));
}

TEST_CASE("The same problem of two journals is recorded for each", "[history]") {
    History history;
    CHECK(history.add_problem(warning("tap1.db is missing"), {}));
    CHECK(history.add_problem(warning("tap2.db is missing"), {}));
}

TEST_CASE("A flood of problems is bounded in writes and in size", "[history]") {
    History history;
    std::string text;
    for (int hour = 0; hour < 10; ++hour) {
        int recorded = 0;
        for (int i = 0; i < 30; ++i) {
            text += 'x';
            recorded += history.add_problem(warning(text), MonoTime(hour * 1h)) ? 1 : 0;
        }
        CHECK(recorded == History::max_problems_per_hour);
    }
    CHECK(history.add_problem(warning(std::string(10'000, 'y')), MonoTime(10h)));
    CHECK(history.events().size() == History::max_events);
    CHECK(history.events().back().text == std::string(History::max_text_bytes, 'y') + "…");
}

TEST_CASE("A damaged or later history isn't misread", "[history]") {
    CHECK(History::decode(R"({"tapline_history":1,"running_in":null,"events":[]})"));
    CHECK_FALSE(History::decode(GENERATE(
        "",
        "[]",
        R"({"tapline_history":1,"running_in":null,"events":[{"at":)",
        R"({"tapline_history":1,"running_in":null,"events":[{"at":1}]})",
        R"({"tapline_history":2,"running_in":null,"events":[]})"
    )));
}

}  // namespace tapline::service
