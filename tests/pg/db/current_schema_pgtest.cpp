#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/db/access/current_schema.hpp"
#include "central/db/access/grants.hpp"
#include "central/schema/migration/own_schema.hpp"
#include "central/schema/revision/execute.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

std::string obstacle_code(pg::Session& session, const std::string& role = "NONE") {
    session.run("SET ROLE " + role);
    const auto obstacle = access::find_schema_obstacle(session);
    session.run("RESET ROLE");
    return obstacle ? obstacle->code() : "";
}

}  // namespace

TEST_CASE("The gate's head is that of the revision files", "[gate]") {
    const auto ours = revision::load_lineages({std::nullopt, revision::LineageName::tapline});
    CHECK(ours.front().lineage.real_heads() == std::vector{std::string(access::own_head)});
}

TEST_CASE("The gate refuses every earlier revision", "[gate]") {
    const TestDatabase database(TestDatabase::Schema::empty);
    const revision::LineageSet lineages = revision::load_lineages({});
    revision::Runner runner(lineages, {.connect = {.url = database.url()}});
    pg::Session session = database.connect();
    CHECK(obstacle_code(session) == "behind_head");
    CHECK_FALSE(access::is_behind_head(session));
    for (const revision::Revision& file : lineages.back().lineage.revisions()) {
        runner.upgrade(file.id);
        CAPTURE(file.id);
        CHECK(obstacle_code(session) == (file.id == access::own_head ? "" : "behind_head"));
        CHECK(access::is_behind_head(session) == (file.id != access::own_head));
    }
}

TEST_CASE("The gate admits a later schema until that asks for a later central", "[gate]") {
    const TestDatabase database;
    pg::Session session = database.connect();
    session.run("UPDATE tapline.alembic_version SET version_num = 't0998_next'");
    CHECK(obstacle_code(session).empty());
    session.query(
        "INSERT INTO tapline.setting (key, value) VALUES ('oldest_central', $1)", access::own_head
    );
    CHECK(obstacle_code(session).empty());
    session.run("UPDATE tapline.setting SET value = 't0997_next' WHERE key = 'oldest_central'");
    CHECK(obstacle_code(session) == "unknown_revision");
    session.run("DELETE FROM tapline.setting WHERE key = 'oldest_central'");
    session.run("UPDATE tapline.alembic_version SET version_num = 'mistyped'");
    CHECK(obstacle_code(session) == "unknown_revision");
}

TEST_CASE(
    "A role that got its grants at an earlier release passes once they are renewed", "[gate]"
) {
    const bool is_page = GENERATE(false, true);
    const std::string earlier = GENERATE("t0009_page", "t0021_bar_days", "t0024_values");
    const TestDatabase database(TestDatabase::Schema::empty);
    const revision::LineageSet lineages = revision::load_lineages({});
    const pg::ConnectOptions connect{.url = database.url()};
    revision::Runner(lineages, {.connect = connect}).upgrade(earlier);
    pg::Session session = database.connect();
    const std::string role = fmt::format("gate_{}_{}", is_page, session.backend_pid());
    session.run("CREATE ROLE " + role);
    access::run_grants(
        session,
        is_page ? access::plan_page_grants(session, role)
                : access::plan_gateway_grants(session, role)
    );
    CHECK(obstacle_code(session, role) == "behind_head");
    revision::Runner(lineages, {.connect = connect}).upgrade("heads");
    CHECK(obstacle_code(session, role) == "missing_grants");
    CHECK(access::roles_with_stale_grants(session) == std::vector{role});
    migration::raise_own_schema(connect);
    CHECK(obstacle_code(session, role).empty());
    CHECK(access::roles_with_stale_grants(session).empty());
    session.run(fmt::format("REVOKE UPDATE (revoked_at) ON tapline.certificate FROM {}", role));
    CHECK(obstacle_code(session, role) == "missing_grants");
}

}  // namespace tapline::test
