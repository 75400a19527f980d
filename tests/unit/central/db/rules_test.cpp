#include <catch2/catch.hpp>

#include "central/db/settling_rules/analysis.hpp"
#include "central/db/settling_rules/fit.hpp"
#include "common/error.hpp"

namespace tapline::bar {

namespace {

constexpr const char* small_file = R"sql(-- one row per pour
-- Rules: small
-- Needs: pours.id, cards.id
-- Right: pours INSERT (id)

-- tapline: facts
SELECT 1
-- tapline: book
INSERT INTO pours (id, amount) SELECT 1, 2
-- tapline: charge
SELECT 4
-- tapline: draw
SELECT 2
)sql";
constexpr const char* larger_file = R"sql(-- with visits
-- Rules: larger
-- Based On: small
-- Needs: visits.id
-- tapline: release
SELECT 3
)sql";

std::vector<Rules> newest_first() {
    const RulesFile files[] = {{"a.sql", small_file}, {"b.sql", larger_file}};
    auto rules = read_rules(files);
    return {rules[1], rules[0]};
}

std::string chosen(const Schema& schema) {
    const auto rules = newest_first();
    const auto fit = fitting({&rules[0], &rules[1]}, schema);
    return fit ? fit.value()->name : fit.error();
}

std::string trouble_with(const std::string& body) {
    const RulesFile files[] = {{"a.sql", body}};
    try {
        static_cast<void>(read_rules(files));
    } catch (const Error& error) {
        CHECK(error.code() == "bad_rules");
        return error.what();
    }
    return {};
}

}  // namespace

TEST_CASE("rules take over the texts, needs and rights of those they are based on") {
    const auto larger = newest_first().front();
    CHECK(larger.title == "with visits");
    CHECK(larger.facts.sql == "SELECT 1");
    CHECK(larger.facts.name == newest_first().back().facts.name);
    CHECK(larger.needs == std::vector<std::string>{"pours.id", "cards.id", "visits.id"});
    CHECK(larger.rights.size() == 1);
    CHECK(pour_insert(larger).columns == std::vector<std::string>{"id", "amount"});
}

TEST_CASE("the newest rules that fit are taken, and a column that nobody fills is named") {
    Schema schema{{{"cards.id", true}, {"pours.id", true}, {"pours.amount", false}}, {}};
    CHECK(chosen(schema) == "small");
    schema.columns["visits.id"] = true;
    CHECK(chosen(schema) == "larger");
    schema.unfit.insert("larger");
    CHECK(chosen(schema) == "small");
    schema.columns["pours.till"] = false;
    CHECK(chosen(schema) == "small");
    schema.columns["pours.till"] = true;
    CHECK(
        chosen(schema) == "no settling rules fill pours.till, which is NOT NULL without a default"
    );
    schema.columns.erase("cards.id");
    CHECK(
        chosen(schema) == "no settling rules fit the tables of this database: cards.id is missing"
    );
}

TEST_CASE("a file of rules that can't be meant is refused by what is wrong with it") {
    const std::string good = small_file;
    CHECK(trouble_with(good).empty());
    CHECK(
        trouble_with(good.substr(good.find("-- Needs"))).find("`-- Rules: NAME` is missing") !=
        std::string::npos
    );
    CHECK(trouble_with(good + "-- tapline: facst\nSELECT 1").find("`facst`") != std::string::npos);
    CHECK(
        trouble_with(good.substr(0, good.find("-- tapline: book"))).find("`book` is missing") !=
        std::string::npos
    );
    CHECK(trouble_with("-- Based On: nobody\n" + good).find("nobody") != std::string::npos);
}

TEST_CASE("the built-in rules name each column of pours that they fill") {
    for (const auto& rules : built_in_rules()) {
        INFO(rules.name);
        CHECK(pour_insert(rules).table.text() == "pours");
        CHECK(pour_insert(rules).columns.size() >= 10);
    }
}

}  // namespace tapline::bar
