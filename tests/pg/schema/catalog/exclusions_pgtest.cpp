// What schema.exclude leaves out, and what it may not.
#include <catch2/catch.hpp>

#include "central/schema/catalog/compare.hpp"
#include "central/schema/catalog/exclusion_checks.hpp"
#include "central/schema/catalog/read.hpp"
#include "central/schema/revision/exclusion_guard.hpp"
#include "common/error.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

pg::Session session_excluding(
    const TestDatabase& database, const std::vector<std::string>& patterns
) {
    pg::check_exclude_patterns(patterns);
    return pg::Session(pg::excluding({PgCluster::shared().url(database.name())}, patterns));
}

}  // namespace

TEST_CASE("A pattern leaves out its objects with their parts, and nothing else", "[exclude]") {
    const TestDatabase database;
    auto session = session_excluding(database, {"table shop_*", "schema other", "trigger x on *"});
    const catalog::Catalog before = catalog::read_catalog(session);
    session.run(R"sql(
CREATE TABLE public.shop_a (id serial PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE public.part PARTITION OF public.shop_a DEFAULT;
CREATE TABLE public.shops ();
CREATE SCHEMA other; CREATE TYPE other.e AS ENUM ('a'); CREATE DOMAIN other.d int CHECK (VALUE > 0);
CREATE TYPE other.c AS (a int); CREATE COLLATION other.l FROM "C";
CREATE FUNCTION other.f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
CREATE TRIGGER x AFTER DELETE ON public.kegs EXECUTE FUNCTION other.f())sql");
    const auto findings = catalog::compare(before, catalog::read_catalog(session));
    REQUIRE(findings.size() == 1);
    CHECK(findings[0].object == "table shops");
    CHECK(catalog::checked_exclusions(session).names.size() == 3);
}

TEST_CASE("What tapline, settling or a kept object uses can't be excluded", "[exclude]") {
    const TestDatabase database;
    database.connect().run("CREATE TABLE public.a (); CREATE VIEW public.b AS TABLE public.a");
    database.connect().run(R"sql(
CREATE FUNCTION public.points() RETURNS int RETURN 1;
CREATE FUNCTION public.award() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM points(); RETURN NULL; END';
CREATE TRIGGER award AFTER INSERT ON public.pours EXECUTE FUNCTION public.award())sql");
    const std::pair<const char*, const char*> refusals[] = {
        {"function points*", "settling uses function"},
        {"table public.pours", "settling uses"},
        {"trigger *", "tapline uses"},
        {"table alembic_version", "tapline uses"},
        {"table a", "b uses table"}};
    for (const auto& [pattern, reason] : refusals) {
        auto session = session_excluding(database, {pattern});
        CHECK_THROWS_WITH(catalog::checked_exclusions(session), Catch::Contains(reason));
    }
    for (const char* pattern : {"shop_*", "table ", "index a", "table a\nschema public"}) {
        CHECK_THROWS_AS(pg::check_exclude_patterns({pattern}), Error);
    }
}

TEST_CASE("A step may neither drop nor create an excluded object", "[exclude]") {
    const TestDatabase database(TestDatabase::Schema::empty);
    auto session = session_excluding(database, {"view shop_*"});
    session.run("CREATE TABLE a (); CREATE VIEW shop_a AS TABLE a; CREATE VIEW shop_b AS SELECT");
    const pg::Transaction step(session);
    revision::ExclusionGuard guard(session);
    database.connect().run("DROP VIEW shop_b");
    CHECK_NOTHROW(guard.check("r1", true));
    session.run("DROP TABLE a CASCADE; CREATE VIEW shop_c AS SELECT");
    CHECK_THROWS_WITH(guard.check("r1", true), Catch::Contains("view shop_a"));
    CHECK_THROWS_WITH(guard.check("r1", false), Catch::Contains("view shop_c"));
}

}  // namespace tapline::test
