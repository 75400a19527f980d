// A plan is read as its record has it, and written the same again.
#include "central/ops/plan/plan.hpp"

#include <catch2/catch.hpp>

#include "central/ops/plan/plan_validation.hpp"
#include "common/json_text.hpp"

namespace tapline {

namespace {

using change::Json;
using change::Plan;

// Its digest was reckoned by an earlier release.
constexpr const char* stored =
    R"({"title":"t","files":"/srv/bar","target":"heads","both_lineages":true,"own_tables":true,"cluster":"7722348701329143893","database":"cb","environment":"production","window":{"from":"","until":""},"stamp":["x0001"],"accept":[],"rows_before":[[],["t0008_rules"]],"begins_at":[["x0001"],["t0008_rules"]],"steps":[{"lineage":"app","id":"x0002","digest":"929c9262bf916d88dfe75446e2650a9c02e8067b278d25b71f4d6a2b521d19ef"}],"findings":[],"blockers":[],"database_bytes":9510247,"settings":{"smoke":[],"freeze_role":"","app_role":"","gateway_role":""},"writes":{"x0002":["public.guests"]},"heads_text":"t0008_rules","digest":"00635c1ea1b97a4a1d14da1fd3cf9e2414e66321d1fd75afd55325edae35304b"})";

}  // namespace

TEST_CASE("a stored plan keeps its digest, also when it is written again") {
    const Plan plan = parse_json<Json>(stored).get<Plan>();
    CHECK(change::digest_of(plan) == plan.digest);
    CHECK(change::digest_of(Json(plan).get<Plan>()) == plan.digest);
}

TEST_CASE("The plans and statements of every release are read whole") {
    int records = 0;
    for (const char* root : {TAPLINE_RELEASED_RECORDS, TAPLINE_OLD_RECORDS}) {
        for (const auto& entry : std::filesystem::recursive_directory_iterator(root)) {
            if (entry.path().filename() != "statements.json") {
                continue;
            }
            INFO(entry.path());
            const auto statements = change::read_statements(entry.path());
            REQUIRE(statements);
            CHECK(
                exact_json_text(Json(*statements), 1) + "\n" ==
                change::read_record_file(entry.path())
            );
            const auto directory = entry.path().parent_path();
            const change::Record record(directory.parent_path(), directory.filename(), {});
            const Json& planned = record.events().at(0).data;
            const auto plan = planned.get<Plan>();
            CHECK(change::digest_of(plan) == plan.digest);
            // The oldest plans lack some members, which are added with their defaults.
            const Json written = plan;
            for (const auto& [key, value] : planned.items()) {
                // Members are compared in any order, and settings may have got new ones.
                const bool is_rewritten = key == "format" || key == "settings";
                CHECK((is_rewritten || nlohmann::json(written.at(key)) == nlohmann::json(value)));
            }
            ++records;
        }
    }
    CHECK(records >= 12);
}

TEST_CASE("A line of drift names the attributes that were removed, too") {
    catalog::Finding finding;
    finding.object = "column public.kegs.note";
    finding.change = catalog::Change::changed;
    finding.expected = {{"default", "1"}};
    finding.found = {{"comment", "a\nb"}};
    const std::string line = change::drift_lines({finding}).at(0);
    CHECK_THAT(line, Catch::Contains("default (nothing) instead of 1"));
    CHECK_THAT(line, Catch::Contains("comment a\\x0ab instead of (nothing)"));
}

TEST_CASE("a plan of a release without both lineages is the same plan") {
    Json json = parse_json<Json>(stored);
    json.erase("both_lineages");
    json.erase("own_tables");
    const Plan plan = json.get<Plan>();
    CHECK(change::digest_of(plan) == plan.digest);
    CHECK_FALSE(plan.own_tables);
}

TEST_CASE("A plan that keeps the bar's Alembic has its own digest, and later formats are refused") {
    Plan plan = parse_json<Json>(stored).get<Plan>();
    plan.keeps_alembic = true;
    CHECK(change::digest_of(plan) != plan.digest);
    Json json = plan;
    CHECK(json.at("format").get<int>() == 3);
    CHECK(json.get<Plan>().keeps_alembic);
    json["format"] = 4;
    CHECK_THROWS_WITH(json.get<Plan>(), Catch::Contains("newer release"));
}

TEST_CASE("A plan with a lock limit or keep_frozen has its own digest") {
    for (const bool keep_frozen : {false, true}) {
        Plan plan = parse_json<Json>(stored).get<Plan>();
        plan.settings.keep_frozen = keep_frozen;
        plan.lock_limit_ms = keep_frozen ? 0 : 500;
        const Json json = plan;
        CHECK(change::digest_of(json.get<Plan>()) == change::digest_of(plan));
        CHECK(change::digest_of(plan) != plan.digest);
    }
}

TEST_CASE("a step writes a column of the tables that it names, and none of others") {
    const change::Writes writes{{"x0002", {"public.guests"}}};
    CHECK(change::is_written(writes, "public.guests"));
    CHECK(change::is_written(writes, "public.guests.balance"));
    CHECK_FALSE(change::is_written(writes, "public.guests_old"));
}

}  // namespace tapline
