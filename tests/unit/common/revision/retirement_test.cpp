#include "common/revision/retirement.hpp"

#include <catch2/catch.hpp>

#include "common/revision/compose.hpp"
#include "common/revision/plan.hpp"
#include "common/revision/resolve.hpp"
#include "common/strings.hpp"

namespace tapline::revision {

namespace {

/// Each pair is an id and its parent. Those that begin with "side" retire a column.
Lineage with_side_contracts(const std::vector<std::pair<std::string, std::string>>& ids) {
    std::vector<Revision> files;
    for (const auto& [id, parent] : ids) {
        NewRevision fresh;
        fresh.id = fresh.message = id;
        fresh.revises.assign(parent.empty() ? 0 : 1, parent);
        fresh.sql = "SELECT '-- Retired Column: only text';";
        if (id.starts_with("side")) {
            fresh.phase = Phase::contract;
            fresh.requires_journal = "mark";
            fresh.sql = "-- Retired Column: glass\nSELECT 1;";
        }
        files.push_back(parse(compose(fresh), Dialect::postgres));
    }
    return Lineage(files);
}

std::string planned_ids(const Plan& plan) {
    std::vector<std::string> ids;
    ids.reserve(plan.steps.size());
    for (const Step& step : plan.steps) {
        ids.push_back(step.id);
    }
    return joined(ids, " ");
}

}  // namespace

TEST_CASE("a new revision passes a side contract by") {
    const Lineage two =
        with_side_contracts({{"first", ""}, {"side1", "first"}, {"side2", "first"}});
    CHECK(retired_column(two.at("first")).empty());
    CHECK(joined(parents_for(two, {"head"}, false)) == "first");
    CHECK(joined(parents_for(two, {"side1"}, false)) == "side1");
    const Lineage followed =
        with_side_contracts({{"first", ""}, {"side1", "first"}, {"later", "side1"}});
    CHECK_FALSE(is_side_contract(followed, "side1"));
    const Lineage forked = with_side_contracts(
        {{"first", ""}, {"side1", "first"}, {"left", "first"}, {"right", "first"}}
    );
    CHECK_THROWS_WITH(resolve(forked, "head"), Catch::Contains("2 heads"));
    CHECK(joined(parents_for(forked, {"heads"}, false)) == "left, right");
}

TEST_CASE("head includes the side contracts, and a step back prefers the main line") {
    const Lineage lineage =
        with_side_contracts({{"first", ""}, {"side1", "first"}, {"later", "first"}});
    CHECK(planned_ids(plan_upgrade(lineage, {}, "head")) == "first side1 later");
    CHECK(planned_ids(plan_upgrade(lineage, {}, "later")) == "first later");
    CHECK(planned_ids(plan_downgrade(lineage, {"later", "side1"}, "-1")) == "later");
    CHECK(planned_ids(plan_downgrade(lineage, {"side1"}, "-1")) == "side1");
}

}  // namespace tapline::revision
