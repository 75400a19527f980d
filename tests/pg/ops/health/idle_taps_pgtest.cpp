#include <catch2/catch.hpp>

#include "central/ops/health/idle_taps.hpp"
#include "central/ops/health/read.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

constexpr std::string_view two_taps_sql = R"sql(
INSERT INTO tapline.controller (name, status) VALUES ('a', 'enrolled'), ('b', 'enrolled');
INSERT INTO tapline.journal (journal_id, controller, depth, reported_at)
SELECT md5(name)::uuid, name, 0, now() FROM tapline.controller
)sql";

// $1 device, $2 from, $3 until: a pour every ten minutes
constexpr std::string_view steady_pours_sql = R"sql(
INSERT INTO tapline.receipt (pour_id, journal_id, epoch, seq, revision, row_hash, guest_id, keg_id, volume_ml, amount,
    price_per_liter, time_quality, corrected_at, settled_at)
SELECT gen_random_uuid(), id, 1, s, 'j0001', '', id, id, 100, 1, 10, 'exact', to_timestamp(s), to_timestamp(s)
FROM generate_series($2::bigint, $3::bigint, 600) s, CAST(md5($1::text) AS uuid) id
)sql";

}  // namespace

TEST_CASE("a busy fleet's idle taps are found again every five minutes, from new receipts only") {
    TestDatabase database;
    pg::Session session = database.connect();
    session.run(two_taps_sql);
    const std::int64_t now_s = health::read_now(session).utc_s;
    const std::int64_t stopped_s = now_s - health::day_s;
    session.query(steady_pours_sql, "a", now_s - 10 * health::day_s, stopped_s);
    session.query(steady_pours_sql, "b", now_s - 10 * health::day_s, now_s);
    health::IdleTapFinder finder;
    const auto idle_since_s = [&](std::int64_t later_s) {
        auto devices = health::read_devices(session, "a");
        finder.mark(session, {now_s + later_s}, devices);
        return devices.at(0).idle_since.utc_s;
    };
    CHECK(idle_since_s(0) == stopped_s);
    finder.store(session, {now_s});
    session.run("DELETE FROM tapline.receipt");
    CHECK(idle_since_s(300) == stopped_s);

    SECTION("a pour that was committed late ends the problem") {
        session.query(steady_pours_sql, "a", now_s + 290, now_s + 290);
        CHECK(idle_since_s(599) == stopped_s);
        CHECK(idle_since_s(600) == 0);
    }
    SECTION("a new reader takes the stored result until that expires") {
        const auto read_anew = [&session] {
            health::IdleTapFinder other;
            return health::read_state(session, other).devices.at(0).idle_since.utc_s;
        };
        CHECK(read_anew() == stopped_s);
        session.run("UPDATE tapline.check_result SET expires_at = now() - interval '2 s'");
        CHECK(read_anew() == 0);
    }
    SECTION("old pours are forgotten") {
        CHECK(idle_since_s(19 * health::day_s) == stopped_s);
        CHECK(idle_since_s(21 * health::day_s) == 0);
    }
    SECTION("everything is read again after the clock went back") {
        CHECK(idle_since_s(0) == 0);
    }
}

}  // namespace tapline::test
