// What a statement does to objects that it doesn't name.
#include <catch2/catch.hpp>

#include "tests/unit/central/schema/lint/sample.hpp"

namespace tapline::test {

namespace {

constexpr const char* dependents_schema = R"sql(
CREATE TYPE state AS ENUM ('open'); CREATE DOMAIN states AS state[]; CREATE SEQUENCE numbers;
CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE RETURN n * 2;
CREATE TABLE tabs (id int PRIMARY KEY DEFAULT nextval('numbers'), past states, changed date, cents int);
CREATE TABLE items (tab int REFERENCES tabs); CREATE UNIQUE INDEX doubled ON tabs (twice(id));
CREATE VIEW sums AS SELECT cents FROM tabs; CREATE MATERIALIZED VIEW report AS SELECT * FROM sums;
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.changed = now(); RETURN NEW; END';
CREATE TRIGGER timed BEFORE UPDATE ON tabs FOR EACH ROW EXECUTE FUNCTION stamp();
CREATE FUNCTION latest() RETURNS date LANGUAGE sql AS 'SELECT max(changed) FROM tabs';
CREATE TABLE halves (id int) PARTITION BY LIST (twice(id));
CREATE TYPE pair AS (); ALTER TYPE pair ADD ATTRIBUTE a state;
)sql";

std::string blocking_messages(const std::string& sql) {
    std::string text;
    const lint::Report report = lint_text(sql, {dependents_schema});
    for (const lint::Finding& finding : report.findings) {
        text += finding.severity == lint::Severity::block ? finding.message + "\n" : "";
    }
    return text;
}

}  // namespace

TEST_CASE("Lint names what CASCADE drops, whatever is created afterwards", "[lint]") {
    const auto [sql, lost] = GENERATE(table<std::string, std::string>({
        {"DROP TYPE state CASCADE; CREATE TYPE state AS ENUM ();", "table tabs column past"},
        {"DROP FUNCTION twice CASCADE; CREATE FUNCTION twice(n int) RETURNS int RETURN 1;",
         "doubled"},
        {"DROP FUNCTION stamp CASCADE;", "timed"},
        {"DROP VIEW sums CASCADE; CREATE VIEW sums AS SELECT 1 AS cents;", "report"},
        {"DROP SEQUENCE numbers CASCADE; CREATE SEQUENCE numbers;", "tabs"},
        {"ALTER TABLE tabs DROP cents CASCADE;", "report"},
        {"ALTER TYPE state RENAME TO old; DROP TYPE old CASCADE;", "table tabs column past"},
        {"DROP FUNCTION twice CASCADE;", "halves"},
        {"DROP TYPE state CASCADE;", "pair"},
        {"TRUNCATE tabs CASCADE;", "items"},
    }));
    CHECK_THAT(blocking_messages(sql), Catch::Contains(lost));
}

TEST_CASE("Lint names functions that still use a column at the end of the file", "[lint]") {
    const std::string sql =
        GENERATE("ALTER TABLE tabs DROP changed;", "ALTER TABLE tabs RENAME changed TO day;");
    CHECK_THAT(blocking_messages(sql), Catch::Contains("stamp") && Catch::Contains("latest"));
    const std::string repair =
        "CREATE OR REPLACE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; "
        "END';";
    CHECK_THAT(blocking_messages(sql + repair), !Catch::Contains("stamp"));
}

TEST_CASE("Lint knows the locks on a referenced table and a materialized view", "[lint]") {
    const std::string fill =
        "CREATE TABLE copy (tab int REFERENCES tabs); INSERT INTO copy TABLE items;";
    CHECK_THAT(blocking_messages(fill), Catch::Contains("tabs"));
    CHECK_THAT(
        summary("CREATE INDEX ON report (cents);", {dependents_schema}),
        Catch::Contains("blocks_writes")
    );
}

TEST_CASE("Lint lists a foreign key that CASCADE drops", "[lint]") {
    const auto report =
        lint_text("ALTER TABLE tabs DROP CONSTRAINT tabs_pkey CASCADE;", {dependents_schema});
    CHECK(report.cascaded == std::set<std::string>{"constraint items_tab_fkey on items"});
}

}  // namespace tapline::test
