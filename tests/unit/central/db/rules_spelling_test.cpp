// TAPLINE_TEST_SEED repeats a run.
#include <algorithm>
#include <cstdlib>

#include <catch2/catch.hpp>

#include "central/db/settling_rules/analysis.hpp"
#include "central/db/sql/comparisons.hpp"
#include "tests/support/long_run.hpp"
#include "tests/support/respell_sql.hpp"
#include "tests/support/seed.hpp"

namespace tapline::bar {

namespace {

Rules respell_rules(const Rules& rules, std::mt19937_64& random) {
    std::string body = "-- Rules: respelled\n";
    for (const SqlStatement* text : sections_of(rules)) {
        std::set<std::string> names;
        for (const sql::Name& table : analysis_of(*text).tables()) {
            names.insert(table.name);
        }
        for (const sql::Write& write : analysis_of(*text).writes) {
            names.insert(write.columns.begin(), write.columns.end());
        }
        body.append("\n-- tapline: ").append(text->section).append("\n");
        body += test::respell_sql(text->sql, names, random);
    }
    const RulesFile file{"respelled.sql", body};
    return read_rules({&file, 1}).front();
}

void check_same_analysis(const Rules& original, const Rules& respelled) {
    const auto before = sections_of(original);
    const auto after = sections_of(respelled);
    REQUIRE(before.size() == after.size());
    for (std::size_t i = 0; i < before.size(); ++i) {
        INFO(after[i]->sql);
        const sql::StatementInfo info = sql::analyze(after[i]->sql);
        REQUIRE_FALSE(info.may_write_anything);
        REQUIRE(info == analysis_of(*before[i]));
        REQUIRE(wrong_parameters(*after[i], info.parameter_count).empty());
    }
    CHECK(pour_insert(respelled) == pour_insert(original));
    CHECK(pour_insert(respelled).conflict_column == "client_tx_id");
    const auto tap_columns = sql::columns_compared_with(respelled.facts.sql, 3);
    CHECK(tap_columns == sql::columns_compared_with(original.facts.sql, 3));
    CHECK(std::ranges::contains(tap_columns, sql::ColumnPattern{"taps", "tap_id"}));
}

}  // namespace

TEST_CASE("Respelled built-in rules give the same analysis", "[sql]") {
    const unsigned seed = test::choose_seed();
    INFO("TAPLINE_TEST_SEED=" << seed);
    std::mt19937_64 random(seed);
    for (int round = 0; round < (test::is_long_run() ? 100 : 3); ++round) {
        for (const Rules& rules : built_in_rules()) {
            check_same_analysis(rules, respell_rules(rules, random));
        }
    }
}

TEST_CASE("The INSERT of the pours is found among those of a WITH clause", "[sql]") {
    const auto table = [](const std::string& book) {
        Rules rules;
        rules.book.sql = book;
        return pour_insert(rules).table.text();
    };
    const std::string sales = "INSERT INTO sales (id) SELECT 1 ON CONFLICT DO NOTHING RETURNING id";
    const std::string log = "INSERT INTO log (id) SELECT 1 RETURNING id";
    CHECK(table("WITH a AS (" + sales + ") " + log) == "sales");
    CHECK(table("WITH a AS (" + log + ") " + sales) == "sales");
    CHECK(table("SELECT book() -- " + sales).empty());
}

}  // namespace tapline::bar
