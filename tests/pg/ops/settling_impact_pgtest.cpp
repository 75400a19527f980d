#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/db/sql/effects.hpp"
#include "central/ops/change/impact/settling_impact.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

constexpr std::string_view impact_schema_sql = R"sql(
SET search_path = public;
CREATE TABLE guest (n int);
CREATE VIEW prices AS TABLE beverages;
CREATE FUNCTION reprice() RETURNS int LANGUAGE sql
    AS 'UPDATE beverages SET sell_price_per_liter = 1 RETURNING 1';
CREATE FUNCTION indirect() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN reprice() + indirect(); END';
CREATE FUNCTION harmless() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN random(); END';
CREATE PROCEDURE purge() LANGUAGE sql AS 'DELETE FROM pours';
CREATE TABLE offers (n int DEFAULT reprice(), note text);
CREATE FUNCTION on_offer() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM reprice(); RETURN NEW; END';
CREATE TRIGGER on_offer AFTER UPDATE OF n ON offers FOR EACH ROW EXECUTE FUNCTION on_offer();
CREATE VIEW repricing AS SELECT reprice()
)sql";

std::string held_part(pg::Session& session, const std::vector<std::string>& statements) {
    const auto impact = change::assess_settling_impact(session, statements);
    if (!impact.reason_to_hold_backup.empty()) {
        return "backup";
    }
    return impact.reason_to_hold_steps.empty() ? "nothing" : "steps";
}

}  // namespace

TEST_CASE("A pause begins at the first statement that writes what settling uses", "[sql]") {
    TestDatabase database;
    pg::Session session = database.connect();
    session.run(impact_schema_sql);
    for (const char* write :
         {"SELECT indirect()", "CALL purge()", "UPDATE guests SET balance = 0"}) {
        const std::vector<std::string> statements{
            "SELECT harmless()",
            "UPDATE guest SET n = 1",
            "ALTER TABLE kegs ADD note text",
            write,
            write};
        CHECK(change::assess_settling_impact(session, statements).first_write.value_or(0) == 3);
    }
}

TEST_CASE("A hold depends on what a statement does, not on how it is written", "[sql]") {
    TestDatabase database;
    pg::Session session = database.connect();
    session.run(impact_schema_sql);
    const std::vector<std::pair<const char*, const char*>> cases{
        {"SELECT reprice()", "steps"},
        {"(SELECT reprice())", "steps"},
        {"VALUES (reprice())", "steps"},
        {"WITH r AS (SELECT reprice()) SELECT * FROM r", "steps"},
        {"INSERT INTO guest TABLE repricing", "steps"},
        {"UPDATE pours SET note = indirect() WHERE pour_id = ANY(:keys)", "steps"},
        {"CREATE TABLE t AS SELECT reprice()", "steps"},
        {"ALTER TABLE guest ADD m int DEFAULT reprice()", "steps"},
        {"UPDATE Public.\"guests\" SET balance = 0", "steps"},
        {"UPDATE guest SET n = harmless()", "nothing"},
        {"UPDATE pours SET note = gen_random_uuid() WHERE pour_id = ANY(:keys)", "nothing"},
        {"COMMENT ON TABLE pours IS 'never delete from it'", "nothing"},
        {"DELETE FROM guest USING pours", "nothing"},
        {"UPDATE pours SET /* cents */ amount_charged = 1", "backup"},
        {"ALTER TABLE pours ALTER volume_ml TYPE bigint", "backup"},
        {"MERGE INTO pours USING guest ON true WHEN MATCHED THEN DELETE", "backup"},
        {"CALL purge()", "backup"},
        {"CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN DELETE FROM pours; RETURN "
         "NEW; END'",
         "backup"},
        {"UPDATE prices SET name = ''", "backup"},
        {"UPDATE guest SET n = missing()", "backup"},
        {"DO 'BEGIN EXECUTE current_query(); END'", "backup"},
    };
    for (const auto& [statement, expected] : cases) {
        INFO(statement);
        CHECK(held_part(session, {statement}) == expected);
    }
    const std::string replace =
        "CREATE OR REPLACE FUNCTION harmless() RETURNS int RETURN reprice()";
    CHECK(held_part(session, {replace}) == "nothing");
    CHECK(held_part(session, {replace, "UPDATE guest SET n = harmless()"}) == "steps");

    std::vector<std::string> chain{"CREATE FUNCTION f1() RETURNS int RETURN 1"};
    for (int depth = 2; depth <= sql::max_call_depth + 1; ++depth) {
        chain.push_back(
            fmt::format("CREATE FUNCTION f{}() RETURNS int RETURN f{}()", depth, depth - 1)
        );
    }
    chain.push_back(fmt::format("UPDATE guest SET n = f{}()", sql::max_call_depth));
    CHECK(held_part(session, chain) == "nothing");
    chain.push_back(fmt::format("UPDATE guest SET n = f{}()", sql::max_call_depth + 1));
    CHECK(held_part(session, chain) == "backup");
}

TEST_CASE("A hold covers triggers, defaults and what the change itself creates", "[sql]") {
    TestDatabase database;
    pg::Session session = database.connect();
    session.run(impact_schema_sql);
    const std::vector<std::pair<std::vector<std::string>, const char*>> cases{
        {{"UPDATE offers SET n = 1"}, "steps"},
        {{"UPDATE offers SET note = ''"}, "nothing"},
        {{"INSERT INTO offers (note) VALUES ('')"}, "steps"},
        {{"CREATE TABLE t (n int DEFAULT reprice())", "INSERT INTO t DEFAULT VALUES"}, "steps"},
        {{"CREATE TRIGGER t AFTER DELETE ON guest EXECUTE FUNCTION on_offer()",
          "DELETE FROM guest"},
         "steps"},
        {{"CREATE VIEW v AS SELECT reprice()", "INSERT INTO guest TABLE v"}, "steps"},
        {{"CREATE VIEW v AS TABLE pours", "UPDATE v SET volume_ml = 1"}, "backup"},
        {{"ALTER TABLE guests RENAME TO g", "UPDATE g SET balance = 0"}, "steps"},
        {{"CREATE EXTENSION \"uuid-ossp\"",
          "ALTER TABLE guest ADD u uuid DEFAULT uuid_generate_v4()"},
         "nothing"},
    };
    for (const auto& [statements, expected] : cases) {
        INFO(statements.front());
        CHECK(held_part(session, statements) == expected);
    }
}

}  // namespace tapline::test
