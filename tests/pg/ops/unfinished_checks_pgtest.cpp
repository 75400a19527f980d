// A check that couldn't read its data hasn't passed.
#include <catch2/catch.hpp>

#include "central/db/compat/blockers.hpp"
#include "central/ops/health/read.hpp"
#include "central/ops/rollback/carry.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

TEST_CASE("A role without privileges gets no all-clear", "[checks]") {
    const TestDatabase database;
    pg::Session session = database.connect();
    session.run(R"sql(
INSERT INTO tapline.user_revision (revision, ordinal, digest, chain_digest, body, requires_central)
VALUES ('a', 1, repeat('a', 64), repeat('a', 64), '', '0001_m1_baseline');
CREATE ROLE ungranted; GRANT USAGE ON SCHEMA tapline TO ungranted; SET ROLE ungranted
)sql");
    CHECK(health::read_server_state(session).unread.contains("gaps"));
    CHECK_THROWS_WITH(
        compat::find_dependent(session, {"0001_m1_baseline"}), Catch::Contains("may not read")
    );
}

TEST_CASE("Prices that a restore can't read on either side don't count as equal", "[checks]") {
    const TestDatabase live_database;
    const TestDatabase copy_database;
    pg::Session live = live_database.connect();
    pg::Session copy = copy_database.connect();
    const pg::Transaction reading(live);
    const pg::Transaction writing(copy);
    live.run(R"sql(
INSERT INTO tapline.receipt (pour_id, journal_id, epoch, seq, revision, row_hash, guest_id, keg_id, volume_ml, amount,
    price_per_liter, time_quality, flags)
SELECT id, id, 1, 1, 'j0001', '', id, id, 100, 1, 10, 'exact', 0 FROM gen_random_uuid() id
)sql");
    REQUIRE(change::charged_otherwise(live, copy).empty());
    for (pg::Session* session : {&live, &copy}) {
        session->run("ALTER TABLE beverages RENAME sell_price_per_liter TO price");
    }
    CHECK_THAT(change::charged_otherwise(live, copy), Catch::Contains("charged again"));
    live.run(R"sql(
INSERT INTO tapline.receipt (pour_id, journal_id, epoch, seq, revision, row_hash, guest_id, keg_id, volume_ml, amount,
    price_per_liter, time_quality, flags)
SELECT id, id, 1, 1, 'j0001', '', id, id, 100, -1.50, 10, 'exact', 0 FROM gen_random_uuid() id
)sql");
    CHECK_THAT(change::charged_otherwise(live, copy), Catch::Contains("charged -0.50,"));
}

}  // namespace tapline::test
