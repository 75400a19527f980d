#include <catch2/catch.hpp>

#include "central/ops/deploy/stages.hpp"
#include "central/ops/deploy/steps.hpp"
#include "common/strings.hpp"

namespace tapline::deploy {

namespace {

/// An app revision that requires something is a contract. A journal revision drops or adds a
/// column if its id says so, and "mark" and "side" retire one.
struct Sketch {
    std::string id;
    std::string parent{};
    std::string required{};
};

revision::Lineage sketched(const std::vector<Sketch>& sketches, revision::Dialect dialect) {
    std::vector<revision::Revision> files;
    for (const auto& [id, parent, required] : sketches) {
        revision::Revision& file = files.emplace_back();
        file.id = id;
        file.revises.assign(parent.empty() ? 0 : 1, parent);
        (dialect == revision::Dialect::sqlite ? file.requires_central : file.requires_journal) =
            required;
        file.phase =
            file.requires_journal.empty() ? revision::Phase::expand : revision::Phase::contract;
        file.file = id + ".sql";
        if (id == "drop" || id == "add") {
            file.upgrade.statements = {{"ALTER TABLE pours " + id + " glass"}};
        }
        file.upgrade.raw =
            id.starts_with("mark") || id.starts_with("side") ? "-- Retired Column: glass\n" : "";
    }
    return revision::Lineage(files);
}

rollout::Publication sketched_files(
    const std::vector<Sketch>& app, const std::vector<Sketch>& journal
) {
    return {
        {sketched(journal, revision::Dialect::sqlite), {}},
        journal.size(),
        sketched(app, revision::Dialect::postgres),
        sketched({{"ours"}}, revision::Dialect::postgres)};
}

std::string order_of(
    const std::vector<Sketch>& app,
    const std::vector<Sketch>& journal,
    const State& state = {{"ours"}}
) {
    const rollout::Publication files = sketched_files(app, journal);
    std::vector<std::string> steps;
    for (const Step& step : plan_steps(files, state)) {
        steps.push_back(
            to_string(step.kind) + (" " + step.target) + (step.is_contract ? "!" : "") +
            (step.is_left_over ? " (old)" : "")
        );
    }
    return joined(steps);
}

std::string stages_of(
    const std::vector<std::string>& sizes, const std::vector<Candidate>& devices
) {
    std::set<std::string> current;
    std::string text;
    while (const auto stage = next_stage(parse_stages(sizes), devices, current)) {
        if (stage->all_devices) {
            return text + "all";
        }
        text += joined(stage->devices, "") + " ";
        current.insert(stage->devices.begin(), stage->devices.end());
    }
    return text + "wait";
}

}  // namespace

TEST_CASE("a deployment expands, migrates the journals, and contracts last") {
    const std::vector<Sketch> app{{"store"}, {"retire", "store", "drop"}};
    const std::vector<Sketch> journal{{"add", "", "store"}, {"drop", "add"}};
    CHECK(
        order_of(app, journal) ==
        "postgresql store, journals add, journals drop, fleet drop, postgresql heads!"
    );
    CHECK(
        order_of(app, journal, {{"store"}, 2}) == "postgresql ours, fleet drop, postgresql heads!"
    );
    CHECK(order_of(app, journal, {{"ours", "store", "retire"}, 2}).empty());
    CHECK(order_of(app, journal, {}) == "postgresql heads, journals add, journals drop");
    CHECK(
        order_of({{"a"}, {"b"}, {"retire", "a", "drop"}}, {{"drop"}, {"add", "drop", "retire"}}) ==
        "postgresql b, postgresql a, journals drop, fleet drop, postgresql heads!, journals add"
    );
    CHECK_THROWS(order_of({{"retire", "", "add"}}, {{"add", "", "retire"}}));
}

TEST_CASE("Alembic's next revision waits until the fleet has dropped a column") {
    CHECK(
        order_of({}, {{"drop"}, {"add", "drop", "store"}}, {{"ours"}, 0, false}) ==
        "journals drop, fleet drop, alembic store, journals add"
    );
}

TEST_CASE("a retirement comes last, and holds nothing back") {
    const std::vector<Sketch> app{{"store"}, {"side", "store", "mark"}, {"hotfix", "store"}};
    const std::vector<Sketch> journal{{"mark"}, {"add", "mark", "hotfix"}};
    CHECK(
        order_of(app, journal, {{"ours", "store"}}) ==
        "postgresql hotfix, journals add, fleet mark, postgresql side!"
    );
    CHECK(
        order_of(app, journal, {{"ours", "store"}, 1}) ==
        "postgresql hotfix, journals add, fleet mark (old), postgresql side! (old)"
    );
    CHECK(order_of(app, journal, {}) == "postgresql heads, journals add");
    CHECK(
        order_of({}, journal, {{"ours"}, 0, false}) ==
        "journals mark, alembic hotfix, journals add, fleet mark"
    );
    CHECK(order_of({}, journal, {{"ours", "hotfix"}, 2, false, {"mark"}}).empty());
    CHECK(removal_warnings(sketched_files(app, journal), {}).empty());
}

TEST_CASE("a removal that later revisions must wait for gets a warning") {
    const auto files = sketched_files(
        {{"store"}, {"retire", "store", "drop"}, {"hotfix", "retire"}}, {{"drop"}, {"add", "drop"}}
    );
    CHECK_THAT(
        removal_warnings(files, {}),
        Catch::Contains("add.sql only after it has dropped pours.glass") &&
            Catch::Contains("hotfix.sql follows the contract retire")
    );
    CHECK(removal_warnings(files, {{"retire"}, 2}).empty());
    CHECK(pending_journal_revisions(files, 1) == std::vector<std::string>{"add"});
}

TEST_CASE("stages take ready devices, and end with all") {
    const std::vector<Candidate> devices{
        {"a", "Club", false}, {"b"}, {"c"}, {"d"}, {"e"}, {"f"}, {"g"}, {"h", "Harbour"}};
    CHECK(stages_of({}, devices) == "bcd all");
    CHECK(stages_of({"1", "bar Harbour", "50%"}, devices) == "b h cd all");
    CHECK(stages_of({"100%"}, devices) == "all");
    CHECK(stages_of({"bar Club"}, devices) == "wait");
    CHECK(stages_of({}, {{"a"}, {"b"}}) == "a all");
    CHECK(stages_of({}, {}) == "all");
    for (const char* text : {"", "0", "-1", "101%", "3 taps", "bar ", "99999999999999999999"}) {
        CHECK_THROWS(parse_stages({text}));
    }
    CHECK_FALSE(is_proven(4, 1));
    CHECK(is_proven(5, 1));
}

}  // namespace tapline::deploy
