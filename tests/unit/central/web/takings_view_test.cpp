#include <catch2/catch.hpp>

#include "central/web/views/view_takings.hpp"

namespace tapline::page {

TEST_CASE("TakingsPage.ShortcutsFollowTheLocalCalendar") {
    View view{translations_for("en")};
    view.now = when_of("2028-03-01 00:30:00+03");
    const std::string body = takings_page(view, {}).body.markup();
    CHECK_THAT(body, Catch::Contains("from=2028-02-01&#38;until=2028-02-29"));
    CHECK_THAT(body, Catch::Contains("from=2027-04-01&#38;until=2028-03-01"));
}

TEST_CASE("TakingsPage.WarnsOfArchivedPoursEvenWithoutRows") {
    pours::TakingsReport report;
    report.incomplete_through = "2026-01-31";
    const Page shown = takings_page(View{translations_for("en")}, report);
    CHECK_THAT(shown.body.markup(), Catch::Contains("up to 2026-01-31 may be too low"));
}

TEST_CASE("TakingsPage.NamesTenDevicesThatMayHoldPoursAndMarksTheirDays") {
    pours::TakingsReport report;
    report.periods = {"2026-11-19", "2026-11-20"};
    report.rows = {{"2026-11-19", "Pub", {1, 1, 100}}, {"2026-11-20", "Pub", {1, 1, 100}}};
    for (int n = 1; n <= 12; ++n) {
        report.unsent.push_back({"pi-" + std::to_string(n), "Pub", "2026-11-20", "2026-11-20"});
    }
    const std::string body = takings_page(View{translations_for("en")}, report).body.markup();
    CHECK_THAT(body, Catch::Contains("pi-10") && !Catch::Contains("pi-11"));
    CHECK_THAT(body, Catch::Contains("2 more devices may still hold pours."));
    CHECK(body.find("<time>2026-11-20") < body.find("incomplete"));
    CHECK(body.rfind("incomplete") < body.find("<time>2026-11-19"));
}

TEST_CASE("TakingsChart.SmallBarsShareOneColourAndStillCount") {
    pours::TakingsReport report;
    report.periods = {"2026-11-20"};
    for (std::int64_t n = 1; n <= 7; ++n) {
        report.rows.push_back({"2026-11-20", "Bar " + std::to_string(n), {1, 1, n * 100}});
    }
    report.bar_totals = report.rows;
    const std::string chart = takings_chart(View{translations_for("en")}, report).markup();
    CHECK_THAT(chart, Catch::Contains("2026-11-20: 28.00"));
    CHECK_THAT(chart, Catch::Contains("'series-5' x='1' y='0' width='8' height='108'"));
    CHECK_THAT(chart, Catch::Contains("Other bars") && !Catch::Contains("Bar 2"));
}

}  // namespace tapline::page
