#include "central/schema/catalog/schema_after.hpp"

#include <catch2/catch.hpp>

#include "central/schema/catalog/accepted_rules.hpp"
#include "common/strings.hpp"

namespace tapline::catalog {

namespace {

Catalog schema_with(Objects objects) {
    objects.try_emplace("table t", Object{{{"owner", "@owner"}}, "", "", "public"});
    return {15, {}, std::move(objects)};
}

Object part_of(const char* table, Attributes attributes = {}) {
    return {std::move(attributes), table, "", "public"};
}

Object granted(const char* privileges, const char* home = "public") {
    return {
        {{"privileges", privileges}}, "", "", home, {{"standard privileges", "@owner: select"}}};
}

std::string drift(const Catalog& expected, const Catalog& found) {
    std::vector<std::string> lines;
    for (const Finding& finding : compare(expected, found)) {
        lines.push_back(finding.object.text() + " " + std::string(to_string(finding.change)));
    }
    return joined(lines);
}

std::optional<Catalog> no_replay() {
    return std::nullopt;
}

}  // namespace

TEST_CASE("A schema that matched before needs no replay", "[expected]") {
    const Catalog after = schema_with({{"table t column c", part_of("table t")}});
    const Catalog expected = expected_after({schema_with({}), schema_with({}), after}, {}, [] {
        FAIL("it was replayed");
        return no_replay();
    });
    CHECK(drift(expected, after).empty());
}

TEST_CASE("Earlier differences stay differences", "[expected]") {
    const Catalog expected = schema_with(
        {{"index gone", part_of("table t")},
         {"table t column c", part_of("table t", {{"type", "text"}})}}
    );
    const Catalog before = schema_with(
        {{"table own", {}}, {"table t column c", part_of("table t", {{"type", "date"}})}}
    );
    Catalog after = before;
    after.objects["table t column c"].attributes["not null"] = "yes";
    const Catalog result = expected_after({expected, before, after}, {}, no_replay);
    CHECK(compare(result, after) == compare(expected, before));
}

TEST_CASE("Only an accepted object joins the schema when a revision alters it", "[expected]") {
    const Catalog before = schema_with({{"table own", {}}});
    const Catalog after =
        schema_with({{"table own", {}}, {"table own column c", part_of("table own")}});
    const SchemaStep step{schema_with({}), before, after};
    CHECK(drift(expected_after(step, {{"table own", "0"}}, no_replay), after).empty());
    CHECK(drift(expected_after(step, {}, no_replay), after) == "table own added");
}

TEST_CASE("A replay shows that a revision has adopted a hand edit", "[expected]") {
    const Catalog edited = schema_with({{"index hotfix", part_of("table t")}});
    const SchemaStep step{schema_with({{"index old", part_of("table t")}}), edited, edited};
    CHECK(drift(expected_after(step, {}, [&] { return std::optional(edited); }), edited).empty());
}

TEST_CASE("A role's acceptance covers only further privileges of its kinds", "[expected]") {
    const AcceptedDifferences accepted{{"role reports", "covers select"}};
    const auto left = [&](const Object& expected, const char* privileges) {
        Catalog found = schema_with({{"table u", granted(privileges)}});
        AcceptedRules(accepted).apply(schema_with({{"table u", expected}}), found);
        return drift(schema_with({{"table u", expected}}), found);
    };
    CHECK(left({}, "@owner: select; reports: select").empty());
    CHECK(left(granted("reports: select"), "reports: select").empty());
    CHECK(left({}, "@owner: select; reports: select, update") == "table u changed");
    CHECK(left({}, "@owner: select; guest: select") == "table u changed");
    CHECK(left(granted("reports: select; till: select"), "till: select") == "table u changed");
}

TEST_CASE("Accepted default privileges cover only the grants that they make", "[expected]") {
    const char* const defaults = "default privileges of @owner in schema public on tables";
    const char* const grants = "@owner: select; reports: select";
    Catalog found = schema_with(
        {{defaults, granted("reports: select")},
         {"table new", granted(grants)},
         {"table old", granted(grants)},
         {"sequence new", granted(grants)},
         {"table other.new", granted(grants, "other")}}
    );
    const Catalog expected = schema_with({{"table old", {}}});
    const AcceptedDifferences accepted{{defaults, digest(compare(expected, found).front())}};
    AcceptedRules(accepted).apply(expected, found);
    CHECK(found.objects.at("table new").attributes.empty());
    for (const char* name : {"table old", "sequence new", "table other.new"}) {
        CHECK(found.objects.at(name).attributes.contains("privileges"));
    }
}

TEST_CASE("A renamed table doesn't take a hand edit into the schema", "[expected]") {
    const Catalog clean{15, {}, {{"table u", {}}}};
    const Catalog before = schema_with({{"table t column stray", part_of("table t")}});
    const Catalog after{15, {}, {{"table u", {}}, {"table u column stray", part_of("table u")}}};
    const Catalog result =
        expected_after({schema_with({}), before, after}, {}, [&] { return std::optional(clean); });
    CHECK(drift(result, after) == "table u column stray added");
}

TEST_CASE("The partitions of an accepted table are no further differences", "[expected]") {
    Catalog found = schema_with(
        {{"table log", {{{"partition key", "LIST (n)"}}, "", "", "public"}},
         {"table log_1", {{{"partition of", "public.log"}}, "", "", "public"}},
         {"table t_1", {{{"partition of", "public.t"}}, "", "", "public"}}}
    );
    const AcceptedDifferences accepted{{"table log", "0"}};
    AcceptedRules(accepted).apply(schema_with({}), found);
    CHECK(drift(schema_with({}), found) == "table log added, table t_1 added");
}

}  // namespace tapline::catalog
