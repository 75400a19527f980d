// A report shows who did what, and nothing of a record becomes markup.
#include "central/ops/change/report.hpp"

#include <catch2/catch.hpp>

namespace {

using namespace tapline;
using change::Event;
using change::Json;

std::vector<Event> reported_events() {
    const Json plan{
        {"title", "tips | <script>alert(1)</script> [x](javascript:alert(1))"},
        {"database", "bar"},
        {"digest", "d1"},
        {"steps", {{{"id", "0002_tips"}, {"digest", "e"}}}}};
    return {
        {1, "2026-12-18T01:00:00Z", "anna@pi", "192.0.2.7", "planned", plan, {{"plan.sql", "ab"}}},
        {2,
         "2026-12-18T02:00:00Z",
         "anna@pi",
         "",
         "rehearsed",
         {{"passed", true}, {"steps", {{{"id", "0002_tips"}, {"ms", 7}}}}},
         {}},
        {3,
         "2026-12-18T03:00:00Z",
         "anna@pi",
         "",
         "started",
         {{"gates", {{{"gate", "window"}, {"open", true}, {"measured", "until\n04:00"}}}}},
         {}},
        {4,
         "2026-12-18T03:01:00Z",
         "anna@pi",
         "",
         "migrated",
         {{"steps", {{{"id", "0002_tips"}, {"ms", 9}}}}},
         {}},
        {5,
         "2026-12-18T03:02:00Z",
         "anna@pi",
         "",
         "failed",
         {{"code", "x"}, {"message", "</style>\n# broke `it`"}},
         {}}};
}

std::string html() {
    const change::Change found = change::fold("c0001", reported_events());
    return change::report_html("c0001: <b>", change::report_markdown(found, reported_events()));
}

TEST_CASE("a report has each step's time in the rehearsal and in the database") {
    const std::string page = html();
    CHECK(
        page.find("<td>0002_tips</td>\n<td align=\"right\">7 ms</td>\n<td align=\"right\">9 ms") !=
        std::string::npos
    );
    CHECK(page.find("<td>window</td>\n<td>ok</td>\n<td>until 04:00</td>") != std::string::npos);
}

TEST_CASE("no text of a record becomes markup in its report") {
    const std::string page = html();
    CHECK(page.find("<script") == std::string::npos);
    CHECK(page.find("<a ") == std::string::npos);
    CHECK(page.find("<b>") == std::string::npos);
    CHECK(page.find("</style>") == page.rfind("</style>"));
    CHECK(page.find("broke `it`") != std::string::npos);
    CHECK(page.find("tips | &lt;script&gt;") != std::string::npos);
}

}  // namespace
