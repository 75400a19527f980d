// Central stores the values of added columns, and copies those that the rules name.
#include <string>

#include <catch2/catch.hpp>

#include "central/db/settling_rules/choose.hpp"
#include "tests/pg/ingest/values_fixture.hpp"

namespace tapline::test {

TEST_CASE_METHOD(ValuesFixture, "Pours without added values don't touch their table", "[values]") {
    pg::Session other = database.connect();
    const pg::Transaction locked(other, "LOCK TABLE tapline.pour_value");
    add("a", {});
    deliver();
    CHECK(bar.number("SELECT count(*) FROM pours") == 1);
}

TEST_CASE_METHOD(ValuesFixture, "Duplicates add values, and change none", "[values]") {
    add("a", {{"x", Text{"first"}}});
    add("a", {{"x", Text{"second"}}, {"y", std::int64_t{2}}});
    deliver();
    add("a", {{"x", Text{"third"}}, {"z", 0.5}});
    add("a", {{"of_another_pour", 0.5}}, 999);
    deliver();
    CHECK(stored() == R"({"x": "first", "y": 2, "z": 0.5})");
    CHECK(bar.quarantined_code() == "conflict");
}

TEST_CASE_METHOD(ValuesFixture, "Added columns are converted, inherited and ended", "[values]") {
    session.run(R"sql(
CREATE DOMAIN till AS text NOT NULL DEFAULT 'main';
ALTER TABLE pours ADD glass text DEFAULT 'none', ADD "Size" int, ADD cold boolean, ADD till till
)sql");
    add_rules("one", "bar_0001", "-- Added Column: glass\n-- Added Column: cold");
    add_rules("two", "one", "-- Added Column: \"Size\" = (added ->> 'cl')::int * 10 -- ml");
    add("a", {{"cl", std::int64_t{33}}, {"cold", std::int64_t{1}}, {"glass", Text{"it's"}}});
    add("b", {{"cl", Text{"50"}}, {"glass", Blob{"x"}}});
    deliver();
    CHECK(bar.text(R"sql(
SELECT string_agg(concat_ws(' ', glass, "Size", cold), ', ' ORDER BY client_tx_id) FROM pours
)sql") == "it's 330 t, none 500");

    add_rules("three", "two", R"(-- No Longer Needs: pours.glass, pours."Size")");
    session.run(R"sql(ALTER TABLE pours DROP glass, DROP "Size")sql");
    add("c", {{"cold", std::int64_t{0}}, {"glass", Text{"late"}}});
    deliver();
    CHECK(bar.text("SELECT cold FROM pours WHERE client_tx_id = 'c'") == "f");
    CHECK_THAT(stored(), Catch::Contains("late"));
}

TEST_CASE("A malformed Added Column line is refused", "[values]") {
    for (const std::string line : {"", "a, b", "pours.a", "a text", "a =", "amount_charged"}) {
        const std::string body = "-- Rules: x\n-- Based On: bar_0001\n-- Added Column: " + line;
        const bar::RulesFile file{"x", body};
        CHECK_THROWS_WITH(
            bar::read_rules({&file, 1}, bar::built_in_rules()), Catch::Contains("Added Column")
        );
    }
}

}  // namespace tapline::test
