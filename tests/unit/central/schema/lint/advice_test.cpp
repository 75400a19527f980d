#include <catch2/catch.hpp>

#include "common/revision/file.hpp"
#include "tests/unit/central/schema/lint/sample.hpp"

namespace tapline::test {

namespace {

constexpr const char* partitioned_schema =
    "CREATE TABLE log (n integer) PARTITION BY LIST (n); CREATE INDEX by_n ON log (n);"
    "CREATE TABLE log_1 PARTITION OF log FOR VALUES IN (1);"
    "CREATE TABLE log_rest PARTITION OF log DEFAULT; CREATE TABLE plain (n integer);"
    "CREATE VIEW known AS SELECT n FROM log; CREATE VIEW above AS SELECT n FROM known;";

}  // namespace

TEST_CASE("CONCURRENTLY isn't advised where PostgreSQL forbids it") {
    const std::string sql = GENERATE(
        "CREATE INDEX ON log (n);",
        "DROP INDEX by_n;",
        "ALTER TABLE log DETACH PARTITION log_1;",
        "DROP TABLE log_1;",
        "ALTER TABLE log ADD UNIQUE (n);",
        "ALTER TABLE plain ADD EXCLUDE (n WITH =);"
    );
    INFO(sql);
    const lint::Report report = lint_text(sql, {partitioned_schema});
    CHECK(report.blocks());
    for (const lint::Finding& finding : report.findings) {
        CHECK_THAT(finding.safe_way, !Catch::Contains("CONCURRENTLY"));
    }
}

TEST_CASE("IF EXISTS of a view that no revision has made only warns") {
    const char* again = "DROP VIEW IF EXISTS v CASCADE; CREATE VIEW v AS SELECT 1;";
    CHECK(summary(again, {partitioned_schema}) == "1 breaks_clients warn");
    CHECK(lint_text(again).blocks());
    CHECK(lint_text("DROP VIEW IF EXISTS moved.known;", {partitioned_schema}).blocks());
    CHECK(lint_text("DROP FUNCTION IF EXISTS tapline.f;", {partitioned_schema}).blocks());
    CHECK(lint_text("DROP VIEW v;", {partitioned_schema}).blocks());
    CHECK(lint_text("DROP VIEW IF EXISTS v, known CASCADE;", {partitioned_schema}).blocks());
}

TEST_CASE("An empty upgrade warns, unless it is a merge") {
    const auto summary_of = [](const std::string& parents) {
        const std::string text = "-- Revision ID: r001\n-- Revises: " + parents +
                                 "\n-- tapline: upgrade\n-- tapline: downgrade\n";
        lint::Catalog catalog;
        return summary(lint::lint_revision(
            catalog, revision::parse({"r001.sql", text}, revision::Dialect::postgres)
        ));
    };
    CHECK(summary_of("aaaa") == "3 empty_upgrade warn");
    CHECK(summary_of("aaaa, bbbb").empty());
}

}  // namespace tapline::test
