// What /metrics tells of the database.
#include <catch2/catch.hpp>

#include "central/metrics/fleet_numbers.hpp"
#include "common/error.hpp"
#include "tests/pg/ingest/bar.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

TEST_CASE("the fleet's numbers are those of journals, controllers, quarantine and holds") {
    TestDatabase database;
    pg::Session session = database.connect();
    Bar bar(session);
    furnish(bar);
    auto view = metrics::read_fleet(database.url());
    CHECK(view.reached);
    CHECK(view.journals == 0);
    CHECK(view.depth_pours == 0);
    CHECK(view.quarantine.empty());
    FakeJournal one(1);
    FakeJournal two(2, "tap-2");
    one.add(pour(1, "a", 100));
    auto unknown = pour(2, "b", 100);
    set(unknown, "card_uid", Text{"no such card"});
    one.add(unknown);
    one.hello(session);
    two.hello(session);
    session.run(
        "UPDATE tapline.journal SET depth = 7, max_seq = 7, reported_at = now() - interval '11 "
        "minutes' "
        "WHERE controller = 'tap-2';"
        "UPDATE tapline.controller SET last_seen = now() - interval '4 minutes' WHERE name = "
        "'tap-2';"
        "UPDATE tapline.cursor SET updated_at = now() - interval '4 minutes'"
    );
    settle::Settler settler(options_for(database.url()));
    wait_ready(settler);
    std::ignore = ack(send(settler, one.controller(), one.all()));
    CHECK(settler.waiting() == 0);
    session.run("INSERT INTO tapline.hold (reason, opened_by) VALUES ('test', 'test')");
    view = metrics::read_fleet(database.url());
    CHECK(view.journals == 2);
    CHECK(view.silent_journals == 1);
    CHECK(view.max_depth_pours == 7);
    CHECK(view.depth_pours >= 7);
    CHECK(view.hold_open);
    CHECK(view.controllers.at("loopback") == 2);
    CHECK(view.quarantine.at("unknown_card") == 1);
    session.run(
        "UPDATE tapline.journal SET depth = 9223372036854775807, max_seq = 9223372036854775807"
    );
    CHECK(metrics::read_fleet(database.url()).depth_pours == INT64_MAX);
}

TEST_CASE("Metrics leave out what is retired, and pours that have arrived") {
    TestDatabase database;
    pg::Session session = database.connect();
    FakeJournal(1).hello(session);
    session.run(
        "UPDATE tapline.journal SET depth = 7, max_seq = 7, reported_at = now() - interval '1 day'"
    );
    REQUIRE(metrics::read_fleet(database.url()).depth_pours == 7);
    session.run(GENERATE(
        as<std::string>{},
        "UPDATE tapline.controller SET status = 'retired'",
        "UPDATE tapline.controller SET status = 'revoked'",
        "UPDATE tapline.journal SET retired_at = now()",
        "UPDATE tapline.journal SET reported_at = now(); UPDATE tapline.cursor SET cursor = 7"
    ));
    const auto view = metrics::read_fleet(database.url());
    CHECK(view.journals == 1);
    CHECK(view.silent_journals == 0);
    CHECK(view.depth_pours == 0);
}

TEST_CASE("the fleet's numbers don't queue behind a migration's lock") {
    TestDatabase database;
    pg::Session session = database.connect();
    pg::Transaction migration(session, "LOCK tapline.journal");
    CHECK_THROWS_AS(metrics::read_fleet(database.url()), Error);
    migration.rollback();
    CHECK(metrics::read_fleet(database.url()).reached);
}

}  // namespace tapline::test
