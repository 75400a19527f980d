// The pure parts of a key conversion.
#include <catch2/catch.hpp>

#include "central/ops/change/monitoring/matrix.hpp"
#include "central/schema/rekey/plan.hpp"
#include "central/schema/rekey/rollback.hpp"
#include "common/error.hpp"
#include "common/revision/file.hpp"

namespace tapline::rekey {

namespace {

using change::Figures;
using change::Reaction;

Schema tables_with_key(std::size_t count, const std::string& key = "id") {
    Schema schema;
    for (std::size_t i = 0; i < count; ++i) {
        Table& table = schema.tables["public.t" + std::to_string(i)];
        table.page_key = key;
        table.columns = {{key, "integer", true, true}};
        table.indexes = {{"pkey", Twin::Kind::primary, true, {key}, "USING btree (" + key + ")"}};
    }
    return schema;
}

Plan plan_all(const Schema& schema) {
    return make_plan(schema, {}, "uuid", "rekey1");
}

TEST_CASE("Rekey.AConversionHasAtMost200Tables") {
    CHECK(plan_all(tables_with_key(max_tables)).conversion.groups() == 200);
    CHECK_THROWS_AS(plan_all(tables_with_key(max_tables + 1)), Error);
}

TEST_CASE("Rekey.ANewColumnIsNeverCutToFit") {
    CHECK(plan_all(tables_with_key(1, std::string(58, 'k'))).refused.empty());
    CHECK(plan_all(tables_with_key(1, std::string(59, 'k'))).refused.size() == 1);
}

TEST_CASE("Rekey.AColumnWithTwoParentsIsRefused") {
    Schema schema = tables_with_key(3);
    schema.tables["public.t2"].references = {
        {"a", {"id"}, "public.t0", {"id"}}, {"b", {"id"}, "public.t1", {"id"}}};
    CHECK(plan_all(schema).conversion.members.empty());
}

TEST_CASE("Rekey.GoingBackCountsAHalfPhaseAndKeepsTheMaps") {
    Position position{plan_all(tables_with_key(2)).conversion, 6, {}, false};
    CHECK(step_before(position, 1) == "rekey1_dual");
    CHECK(position.last_whole() == "rekey1_promote");
    position.conversion.early_promotion = true;
    position.half.emplace();
    CHECK(step_before(position, 1) == "rekey1_promote1");
    CHECK(step_before(position, 99) == "rekey1_map");
}

TEST_CASE("Rekey.OnlyIndexesThatNeedNoIntegerAreCopiedToAUuid") {
    const Renames columns{{"a", "b"}};
    CHECK(suits_any_type("USING btree (lower(x), a DESC) WHERE (a IS NOT NULL)", columns));
    CHECK_FALSE(suits_any_type("USING btree (COALESCE(a, 0))", columns));
    CHECK_FALSE(suits_any_type("USING btree (x) WHERE (a > 0)", columns));
}

TEST_CASE("Rekey.ABatchStepTakesQuotedNamesAndAWithThatDeletesNothing") {
    const auto parse = [](const std::string& key, const std::string& verb) {
        return revision::parse_section(
            "-- tapline: upgrade\n-- tapline: batch table=t rows=1 while=x key=" + key +
                "\nWITH w AS (SELECT :keys) " + verb + ";",
            revision::Dialect::postgres,
            revision::Direction::upgrade,
            "x"
        );
    };
    CHECK(parse(R"("""a b""")", "UPDATE t SET x = false").batches.at(0).key == "\"a b\"");
    CHECK_THROWS_AS(parse(R"("""a"" b")", "UPDATE t SET x = false"), Error);
    CHECK_THROWS_AS(parse("a", "DELETE FROM t"), Error);
    CHECK_THROWS_AS(parse("a", "SELECT 1"), Error);
}

TEST_CASE("Matrix.EachDefaultBeginsAtItsThreshold") {
    const auto reaction = [](double failing, double seconds, std::int64_t bytes) {
        const Figures baseline{{{"x", 1}}, {{"x", 100}}, {{"x", 1'000'000}}, {}};
        const Figures now{{{"x", failing}}, {{"x", seconds}}, {{"x", bytes}}, {}};
        const change::Settings settings;
        return change::compare(baseline, now, settings, settings.rekey).reaction;
    };
    CHECK(reaction(10.9, 120, 3'999'999) == Reaction::none);
    CHECK(reaction(1, 100, 4'000'000) == Reaction::warn);
    CHECK(reaction(1, 121, 1) == Reaction::warn);
    CHECK(reaction(1, 150, 1) == Reaction::warn);
    CHECK(reaction(1, 151, 1) == Reaction::ask);
    CHECK(reaction(11, 151, 1) == Reaction::back_phase);
}

TEST_CASE("Matrix.AFigureWaitsForEnoughEventsAndThenStartsAnew") {
    change::Meter meter;
    change::Health now;
    now.settled_within = {{1, 490}, {2, 499}};
    CHECK(meter.read(now).seconds.empty());
    now.settled_within[2] = 500;
    CHECK(meter.read(now).seconds.at("settling (p99)") == Approx(1.5));
    now.settled_within[1] += 500;
    now.settled_within[2] += 500;
    CHECK(meter.read(now).seconds.at("settling (p99)") == Approx(0.99));
}

}  // namespace

}  // namespace tapline::rekey
