#include <catch2/catch.hpp>

#include "central/ingest/settle/core/pour_time.hpp"

namespace tapline::settle {

namespace {

constexpr std::int64_t s = 1'000'000;
constexpr std::int64_t now_us = 1'795'197'600 * s;  // 2026-11-20T18:00:00Z
constexpr std::int64_t hour_ms = 3'600'000;

CleanPour recorded(Seq seq, std::int64_t recorded_us) {
    CleanPour pour;
    pour.seq = seq;
    pour.recorded_us = recorded_us;
    pour.duration_ms = 4'000;
    return pour;
}

struct View {
    std::vector<wire::Boot> boots;
    wire::ClockSample sample{now_us / 1'000, "b2"};

    [[nodiscard]] PourTime of(const CleanPour& pour) const {
        return pour_time(pour, ClockView{&boots, &sample, now_us});
    }

    /// Rows 1, 2, … were written at these times.
    [[nodiscard]] std::vector<PourTime> batch(const std::vector<std::int64_t>& written_us) const {
        std::vector<RowStamp> stamps;
        stamps.reserve(written_us.size());
        for (const std::int64_t at_us : written_us) {
            stamps.push_back(stamp_of(recorded(std::ssize(stamps) + 1, at_us)));
        }
        return pour_times(stamps, {&boots, &sample, now_us});
    }
};

}  // namespace

TEST_CASE(
    "a synchronised clock without later steps is exact; the start is recorded_at less duration"
) {
    const View view{{{"b2", 1, true, {}}}};
    const auto time = view.of(recorded(5, now_us - 60 * s));
    CHECK(time.quality == TimeQuality::exact);
    CHECK(time.poured_us == now_us - 64 * s);
    CHECK(time.corrected_us == time.recorded_us);
}

TEST_CASE("start_ts goes before recorded_at") {
    const View view{{{"b2", 1, true, {}}}};
    auto pour = recorded(5, now_us);
    pour.start_us = now_us - 100 * s;
    CHECK(view.of(pour).poured_us == now_us - 100 * s);
}

TEST_CASE("end_ts dates a pour as start_ts does, unless it can't be true") {
    const View view{{{"b2", 1, true, {}}}};
    auto pour = recorded(5, now_us);
    pour.end_us = now_us - 48 * hour_ms * 1'000;
    CHECK(view.of(pour).quality == TimeQuality::exact);
    CHECK(view.of(pour).poured_us == *pour.end_us - 4 * s);
    pour.end_us = GENERATE(60 * s, now_us * 2);
    CHECK(view.of(pour).poured_us == now_us - 4 * s);
}

TEST_CASE("a row that was copied late keeps its own time, which may be local") {
    const View view{{{"b2", 1, true, {}}}};
    CleanPour pour;
    pour.seq = 5;
    pour.legacy_status = "new";
    pour.end_us = now_us - 3'600 * s;
    const auto with_offset = view.of(pour);
    CHECK(with_offset.quality == TimeQuality::unknown);
    CHECK(with_offset.poured_us == pour.end_us);
    pour.lacks_offset = true;
    CHECK(view.of(pour).poured_us == pour.end_us);
    CHECK(view.of(pour).earliest_us == *with_offset.earliest_us - 14 * hour_ms * 1'000);
    pour.end_us = now_us + 3'600 * s;
    CHECK(view.of(pour).poured_us <= now_us);
}

TEST_CASE("steps after the row correct it, steps before it don't") {
    const View view{{{"b2", 1, true, {{4, hour_ms}, {5, 2 * hour_ms}, {9, 1'000}}}}};
    const auto time = view.of(recorded(5, now_us - 8 * 3'600 * s));
    CHECK(time.quality == TimeQuality::corrected);
    CHECK(time.corrected_us == now_us - 6 * 3'600 * s + 1 * s - 4 * s);
    CHECK(view.of(recorded(10, now_us)).quality == TimeQuality::exact);
}

TEST_CASE("a row written before the first NTP step, in 1970, gets its real time") {
    const View view{{{"b2", 1, true, {{5, now_us / 1'000 - 200'000}}}}};
    const auto time = view.of(recorded(5, 100 * s));
    CHECK(time.quality == TimeQuality::corrected);
    CHECK(time.poured_us == now_us - 104 * s);
    CHECK(time.recorded_us == 96 * s);
}

TEST_CASE("an unsynchronised clock of this boot is corrected by its distance from central's") {
    View view{{{"b2", 1, false, {{7, hour_ms}}}}};
    view.sample.utc_ms = now_us / 1'000 - 5 * hour_ms;
    const auto time = view.of(recorded(5, now_us - 7 * 3'600 * s));
    CHECK(time.quality == TimeQuality::corrected);
    CHECK(time.poured_us == now_us - 3'600 * s - 4 * s);
}

TEST_CASE("an older unsynchronised boot, or no boot, is unknown; a plausible raw time is kept") {
    const View older{{{"b1", 1, false, {}}, {"b2", 10, true, {}}}};
    const auto time = older.of(recorded(5, now_us - 3'600 * s));
    CHECK(time.quality == TimeQuality::unknown);
    CHECK_FALSE(time.corrected_us);
    CHECK(time.poured_us == now_us - 3'604 * s);
    CHECK(older.of(recorded(10, now_us)).quality == TimeQuality::exact);
    CHECK(View{}.of(recorded(5, now_us)).quality == TimeQuality::unknown);
    const View later{{{"b2", 10, true, {}}}};
    CHECK(later.of(recorded(9, now_us)).quality == TimeQuality::unknown);
}

TEST_CASE("an implausible raw time falls back to receipt") {
    const View view{{{"b2", 1, true, {}}}};
    const auto old = view.of(recorded(5, 100 * s));
    CHECK(old.quality == TimeQuality::unknown);
    CHECK(old.poured_us == now_us);
    CHECK(old.recorded_us == 96 * s);
    const auto far = View{}.of(recorded(5, now_us + 2 * 86'400 * s));
    CHECK(far.poured_us == now_us);
    const auto year_1 = view.of(recorded(5, -62'135'596'800 * s + 1));
    CHECK(year_1.poured_us == now_us);
    CHECK_FALSE(year_1.recorded_us);
}

TEST_CASE("absurd steps and samples make a time unknown instead of overflowing") {
    const View stepped{{{"b2", 1, true, {{5, INT64_MAX}, {5, INT64_MAX}}}}};
    CHECK(stepped.of(recorded(5, now_us)).quality == TimeQuality::unknown);
    View sampled{{{"b2", 1, false, {}}}};
    sampled.sample.utc_ms = INT64_MIN;
    CHECK(sampled.of(recorded(5, now_us)).quality == TimeQuality::unknown);
}

TEST_CASE("a pour without any time has come when it came") {
    CleanPour pour;
    pour.seq = 1;
    const auto time = View{{{"b2", 1, true, {}}}}.of(pour);
    CHECK(time.poured_us == now_us);
    CHECK(time.quality == TimeQuality::unknown);
}

namespace {

constexpr std::int64_t y2038_us = 2'147'483'648 * s;
constexpr std::int64_t hour_us = 3'600 * s;

/// One row of the table: a boot list as an agent reports it, a row, and what is known of it.
struct ClockCase {
    const char* what;
    std::vector<wire::Boot> boots;
    Seq seq;
    std::int64_t raw_us;
    TimeQuality quality;
    std::int64_t corrected_us;  ///< of its start; 0: none
};

std::int64_t start(std::int64_t end_us) {
    return end_us - 4 * s;
}

}  // namespace

TEST_CASE("clocks as Pis have them") {
    const std::int64_t to_now_ms = now_us / 1'000 - 200'000;
    const std::vector<ClockCase> cases{
        {"no RTC: 1970 until the time server answered after row 3",
         {{"b2", 1, true, {{3, to_now_ms}}}},
         2,
         100 * s,
         TimeQuality::corrected,
         start(now_us - 100 * s)},
        {"the same boot, after the step",
         {{"b2", 1, true, {{3, to_now_ms}}}},
         4,
         now_us,
         TimeQuality::exact,
         start(now_us)},
        {"no RTC and never synchronised, this boot: by the sample",
         {{"b2", 1, false, {}}},
         2,
         now_us - hour_us,
         TimeQuality::corrected,
         start(now_us - hour_us)},
        {"no RTC, never synchronised, the boot is over",
         {{"b1", 1, false, {}}, {"b2", 9, true, {}}},
         2,
         100 * s,
         TimeQuality::unknown,
         0},
        {"a step back in the middle of a boot: what was before it was ahead",
         {{"b2", 1, true, {{5, -hour_ms}}}},
         5,
         now_us,
         TimeQuality::corrected,
         start(now_us - hour_us)},
        {"a step back, the row after it",
         {{"b2", 1, true, {{5, -hour_ms}}}},
         6,
         now_us - hour_us,
         TimeQuality::exact,
         start(now_us - hour_us)},
        {"forward and back again",
         {{"b2", 1, true, {{2, 5 * hour_ms}, {5, -5 * hour_ms}}}},
         2,
         now_us,
         TimeQuality::exact,
         start(now_us)},
        {"between forward and back",
         {{"b2", 1, true, {{2, 5 * hour_ms}, {5, -5 * hour_ms}}}},
         4,
         now_us + 5 * hour_us,
         TimeQuality::corrected,
         start(now_us)},
        {"several boots: each row by its own boot's steps",
         {{"b0", 1, true, {{2, hour_ms}}}, {"b1", 4, true, {{5, to_now_ms}}}, {"b2", 7, true, {}}},
         2,
         now_us - 9 * hour_us,
         TimeQuality::corrected,
         start(now_us - 8 * hour_us)},
        {"several boots: the second, from 1970",
         {{"b0", 1, true, {{2, hour_ms}}}, {"b1", 4, true, {{5, to_now_ms}}}, {"b2", 7, true, {}}},
         5,
         50 * s,
         TimeQuality::corrected,
         start(now_us - 150 * s)},
        {"several boots: the third",
         {{"b0", 1, true, {{2, hour_ms}}}, {"b1", 4, true, {{5, to_now_ms}}}, {"b2", 7, true, {}}},
         7,
         now_us,
         TimeQuality::exact,
         start(now_us)},
        {"2038, and the clock says it is synchronised",
         {{"b2", 1, true, {}}},
         2,
         y2038_us,
         TimeQuality::unknown,
         0},
        {"2038 that a step explains",
         {{"b2", 1, true, {{3, (now_us - y2038_us) / 1'000}}}},
         2,
         y2038_us - 60 * s,
         TimeQuality::corrected,
         start(now_us - 60 * s)},
        {"a step into 2038",
         {{"b2", 1, true, {{3, (y2038_us - now_us) / 1'000}}}},
         2,
         now_us,
         TimeQuality::unknown,
         0},
        {"1901: the other side of 2038",
         {{"b2", 1, true, {}}},
         2,
         -2'147'483'648 * s,
         TimeQuality::unknown,
         0},
    };
    for (const auto& one : cases) {
        INFO(one.what);
        const auto time = View{one.boots}.of(recorded(one.seq, one.raw_us));
        CHECK(time.quality == one.quality);
        CHECK(time.corrected_us.value_or(0) == one.corrected_us);
        CHECK(time.recorded_us == start(one.raw_us));
        CHECK(time.assignment_us().has_value() == (one.corrected_us != 0));
        CHECK(time.poured_us <= now_us);
    }
}

TEST_CASE("Rows of an unmeasured boot lie between their neighbours, and keep their distance") {
    View view{{{"b0", 1, true, {}}, {"b1", 2, false, {}}, {"b2", 4, true, {}}}};
    view.boots[1].observed = wire::ObservedRows{3};
    const auto times =
        view.batch({now_us - 9 * hour_us, 10 * s, 10 * s + hour_us, now_us - hour_us});
    CHECK(times[1].quality == TimeQuality::bounded);
    CHECK_FALSE(times[1].assignment_us());
    CHECK(times[1].earliest_us == start(now_us - 9 * hour_us) - 100'000);
    CHECK(times[2].earliest_us == start(now_us - 8 * hour_us) - 560'000);
    CHECK(times[1].latest_us == now_us - 2 * hour_us + 560'000);
    CHECK(times[2].latest_us == now_us - hour_us + 100'000);
}

TEST_CASE("known times that contradict each other bound nothing") {
    const auto times = View{{{"b2", 1, true, {}}}}.batch({now_us, 10 * s, now_us - hour_us});
    CHECK(times[1].quality == TimeQuality::unknown);
    CHECK_FALSE(times[1].earliest_us);
    CHECK(times[1].latest_us == now_us);
}

TEST_CASE("A measurement dates the observed rows of its boot, whatever the time server said") {
    const std::int64_t now_ms = now_us / 1'000;
    View view{{{"b1", 1, GENERATE(false, true), {}}, {"b2", 3, true, {}}}};
    view.boots[0].exchange = wire::ClockExchange{-9 * hour_ms, 20, now_ms - hour_ms - 4'000};
    view.boots[0].observed = wire::ObservedRows{1, {}, now_ms - hour_ms, now_ms + hour_ms};
    view.boots[1].observed = wire::ObservedRows{2, {}, now_ms - hour_ms, now_ms};
    const auto times = view.batch({now_us, now_us + hour_us});
    CHECK(times[0].assignment_us() == start(now_us - 9 * hour_us));
    CHECK(times[0].latest_us == start(now_us - 9 * hour_us) + 480'000);
    CHECK(times[1].quality == TimeQuality::bounded);
    CHECK(times[1].earliest_us > now_us - 8 * hour_us - 5 * s);
    CHECK(times[1].latest_us == now_us - hour_us + 100'000);
}

TEST_CASE("The last minutes of an older agent's boot may belong to the next boot") {
    const auto times =
        View{{{"b1", 1, true, {}}}}.batch({now_us - 9 * hour_us, now_us - 8 * hour_us});
    CHECK(times[0].quality == TimeQuality::exact);
    CHECK(times[1].quality == TimeQuality::corrected);
    CHECK(times[1].latest_us == now_us);
}

TEST_CASE("An older agent's request reveals a time server that is days off") {
    const std::int64_t error_ms = GENERATE(72, -72) * hour_ms;
    View view{{{"b2", 1, true, {}}}};
    view.sample.utc_ms += error_ms;
    CHECK(view.of(recorded(1, now_us + error_ms * 1'000)).assignment_us() == start(now_us));
}

TEST_CASE("A time server that was wrong in one boot isn't trusted in an unmeasured one") {
    View view{{{"b1", 1, true, {}}, {"b2", 2, true, {}}}};
    view.boots[0].observed = wire::ObservedRows{1};
    view.boots[1].exchange = wire::ClockExchange{-hour_ms, 0, now_us / 1'000};
    const auto time = view.of(recorded(1, now_us - hour_us));
    CHECK(time.earliest_us == start(now_us - 2 * hour_us) - 100'000);
    CHECK(time.latest_us == start(now_us - hour_us) + 100'000);
}

TEST_CASE("A step during a pour corrects its start_ts") {
    const std::int64_t step_ms = GENERATE(1, -1) * hour_ms;
    auto pour = recorded(5, now_us);
    pour.start_us = start(now_us) - step_ms * 1'000;
    CHECK(View{{{"b2", 1, true, {{4, step_ms}}}}}.of(pour).assignment_us() == start(now_us));
}

TEST_CASE("A row from before adoption is no older than its own time") {
    auto pour = recorded(1, now_us - hour_us);
    CHECK_FALSE(View{}.of(pour).earliest_us);
    pour.legacy_status = "new";
    CHECK(View{}.of(pour).earliest_us == start(now_us - hour_us) - 5 * s);
}

TEST_CASE("A row from between the adoption and the agent's start doesn't keep an unset clock") {
    const std::int64_t behind_ms = 597 * 24 * hour_ms;
    const std::int64_t clock_ms = now_us / 1'000 - behind_ms;
    View view{{{"b2", 2, false, {}}}, {clock_ms, "b2"}};
    view.boots[0].exchange = wire::ClockExchange{behind_ms, 0, clock_ms};
    view.boots[0].observed = wire::ObservedRows{1, {}, clock_ms - 5'000, clock_ms};
    auto pour = recorded(1, clock_ms * 1'000 - 10 * s);
    CHECK(view.of(pour).quality == TimeQuality::unknown);
    CHECK(view.of(pour).poured_us == now_us - 5 * s + 100'500);
    SECTION("but a row from before the adoption does") {
        pour.legacy_status = "new";
    }
    SECTION("but that of a device that never learnt the time does") {
        view.boots[0].exchange.reset();
        view.sample = {};
    }
    CHECK(view.of(pour).poured_us == start(*pour.recorded_us));
}

TEST_CASE("no correction leads to after the arrival of the batch") {
    const View view{{{"b2", 1, true, {{5, 24 * hour_ms}}}}};
    const auto time = view.of(recorded(5, now_us - 60 * s));
    CHECK(time.quality == TimeQuality::unknown);
    CHECK(time.poured_us == now_us - 64 * s);
    CHECK(view.of(recorded(5, now_us - 25 * 3'600 * s)).quality == TimeQuality::corrected);
}

}  // namespace tapline::settle
