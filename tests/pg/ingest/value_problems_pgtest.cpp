// A value that doesn't fit costs no charge, and stored values reach their column later.
#include <catch2/catch.hpp>

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/pours/stored_values.hpp"
#include "central/ingest/settle/quarantine/quarantine.hpp"
#include "common/strings.hpp"
#include "tests/pg/ingest/values_fixture.hpp"
#include "tests/support/resolve.hpp"

namespace tapline::test {

namespace {

struct ValueProblemsFixture : ValuesFixture {
    std::string problems() {
        bar::forget_rules();
        std::vector<std::string> lines;
        for (const auto& found :
             pours::read_value_problems(session, *bar::choose_rules(session).rules)) {
            lines.push_back(
                found.is_misfit ? fmt::format("{} {} {}", found.name, found.pours, found.example)
                                : found.name
            );
        }
        return joined(lines);
    }

    std::string column(const std::string& name) {
        return bar.text(fmt::format(
            "SELECT string_agg(coalesce({}::text, '-'), ' ' ORDER BY client_tx_id) FROM pours", name
        ));
    }

    std::int64_t fill(const std::string& name) {
        return pours::fill_added_columns(session, [] { return false; }).at(name);
    }
};

}  // namespace

TEST_CASE_METHOD(
    ValueProblemsFixture, "A value that doesn't fit leaves only its column empty", "[values]"
) {
    session.run(
        "ALTER TABLE pours ADD foam int CHECK (foam < 100), ADD glass varchar(4), ADD size int"
    );
    add_rules(
        "one",
        "bar_0001",
        "-- Added Column: foam\n-- Added Column: glass\n-- Added Column: size = (added ->> "
        "'cl')::int * 10"
    );
    add("a", {{"foam", 12.5}, {"glass", Text{"pint"}}, {"cl", std::int64_t{33}}});
    add("b", {{"foam", 12.0}, {"glass", Text{"stein"}}});
    add("c", {{"foam", std::int64_t{500}}, {"glass", Text{"mug"}}, {"cl", Text{"big"}}});
    deliver();
    CHECK(column("foam") == "- 12 -");
    CHECK(column("glass") == "pint - mug");
    CHECK(column("size") == "330 - -");
    CHECK(bar.number("SELECT count(*) FROM tapline.quarantine") == 0);
    CHECK_THAT(problems(), Catch::StartsWith(R"(foam 2 500, glass 1 "stein", size 1 {)"));

    session.run(
        "ALTER TABLE pours DROP CONSTRAINT pours_foam_check, ALTER foam TYPE numeric, ALTER glass "
        "TYPE text"
    );
    CHECK(fill("foam") == 2);
    CHECK(column("foam") == "12.5 12 500");
    CHECK_THAT(problems(), Catch::StartsWith("size 1"));
}

TEST_CASE_METHOD(
    ValueProblemsFixture, "A NOT NULL column names itself, and can be resolved", "[values]"
) {
    session.run("ALTER TABLE pours ADD foam int NOT NULL DEFAULT 0");
    add_rules("one", "bar_0001", "-- Added Column: foam");
    add("a", {{"foam", Text{"lots"}}});
    add("b", {{"foam", 0.5}});
    std::ignore = ack(settle::settle_one_by_one(session, batch(), {}));
    const auto waiting = settle::list_quarantine(session, {});
    REQUIRE(waiting.size() == 2);
    CHECK_THAT(waiting[0].detail, Catch::Contains(R"({"foam":"lots"})"));
    settle::Override instead;
    instead.values = {{"foam", Text{"7"}}};
    std::ignore =
        test::resolve_quarantined(session, waiting[0].id, instead, {"tester", "measured"});
    std::ignore = test::resolve_quarantined(session, waiting[1].id, {}, {"tester", "unknown"});
    CHECK(column("foam") == "7 0");
    CHECK_THAT(stored(), Catch::Contains("lots"));
    CHECK(fill("foam") == 0);
    CHECK_THAT(problems(), Catch::StartsWith("foam 2"));
}

TEST_CASE_METHOD(
    ValueProblemsFixture, "The fill takes every page, and overwrites nothing", "[values]"
) {
    constexpr std::int64_t pours = pours::fill_page_rows + 1;
    for (std::int64_t i = 0; i < pours; ++i) {
        add(fmt::format("p{:04}", i), {{"glass", Text{"pint"}}}, 1);
    }
    for (Seq first = 1; first <= pours; first += 100) {
        const settle::Prepared part = prepared(journal.batch(first, std::min(first + 99, pours)));
        std::ignore = ack(settle::settle_group(session, {&part}, {}).at(0));
    }
    CHECK(problems() == "glass");

    session.run(
        "ALTER TABLE pours ADD glass text; UPDATE pours SET glass = 'mug' WHERE client_tx_id = "
        "'p0000'"
    );
    add_rules("one", "bar_0001", "-- Added Column: glass");
    CHECK(pours::fill_added_columns(session, [] { return true; }).at("glass") == 0);
    CHECK(fill("glass") == pours - 1);
    CHECK(fill("glass") == 0);
    CHECK(bar.number("SELECT count(*) FROM pours WHERE glass = 'pint'") == pours - 1);
    CHECK(problems().empty());
}

TEST_CASE_METHOD(ValueProblemsFixture, "Devices can't name values without limit", "[values]") {
    session.run(
        "INSERT INTO tapline.value_problem SELECT 'v' || n, 'no_rule', 0, '' FROM "
        "generate_series(1, 199) n"
    );
    for (const char* name : {"last", "too_many"}) {
        add(name, {{name, 1.0}});
        deliver();
    }
    CHECK(
        bar.text("SELECT string_agg(name, ' ') FROM tapline.value_problem WHERE name !~ '^v'") ==
        "last"
    );
}

}  // namespace tapline::test
