#include <catch2/catch.hpp>

#include "central/ingest/settle/core/flags.hpp"
#include "central/ops/health/read_pours.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

constexpr std::string_view reporting_devices_sql = R"sql(
INSERT INTO tapline.controller (name, status) VALUES ('a', 'enrolled'), ('b', 'enrolled'), ('c', 'enrolled');
INSERT INTO tapline.journal (journal_id, controller, depth, reported_at)
SELECT md5(name)::uuid, name, 0, now() FROM tapline.controller
)sql";

// $1 device, $2 keg, how many minutes ago it was $3 poured and $4 settled, $5 flags
constexpr std::string_view receipt_sql = R"sql(
INSERT INTO tapline.receipt (pour_id, journal_id, epoch, seq, revision, row_hash, guest_id, keg_id, volume_ml, amount,
    price_per_liter, time_quality, corrected_at, settled_at, flags)
SELECT gen_random_uuid(), id, 1, 9999 - $3::int, 'j0001', '', id, md5($2::text)::uuid, 100, 1, 10, 'exact',
    now() - make_interval(mins => $3), now() - make_interval(mins => $4::int), $5::int
FROM CAST(md5($1::text) AS uuid) id
)sql";

}  // namespace

TEST_CASE("Two devices share a tap while both report and their last pours are from one keg") {
    TestDatabase database;
    pg::Session session = database.connect();
    session.run(reporting_devices_sql);
    session.query(receipt_sql, "a", "lager", 30, 30, 0);
    session.query(receipt_sql, "b", "lager", 10, 10, 0);
    session.query(receipt_sql, "c", "stout", 20, 20, 0);
    const std::map<std::string, std::string> shared{{"a", "b"}, {"b", "a"}};
    REQUIRE(health::read_shared_taps(session) == shared);

    SECTION("one got its own tap number") {
        session.query(receipt_sql, "a", "ale", 5, 5, 0);
    }
    SECTION("one has replaced the other") {
        session.run(
            "UPDATE tapline.journal SET reported_at = now() - interval '20 min' WHERE controller = "
            "'a'"
        );
    }
    SECTION("the keg has moved between their pours") {
        session.run(
            "INSERT INTO tapline.tap_keg_history (tap_id, changed_at, old_keg_id) "
            "VALUES (1, now() - interval '20 min', md5('lager')::uuid)"
        );
    }
    CHECK(health::read_shared_taps(session).empty());
}

TEST_CASE("Others' bookings of the last day add up to outages") {
    TestDatabase database;
    pg::Session session = database.connect();
    session.run(reporting_devices_sql);
    constexpr settle::Flags by_backend = settle::flag_booked_by_backend;
    session.query(receipt_sql, "a", "lager", 1'500, 1'450, by_backend);
    session.query(receipt_sql, "a", "lager", 100, 90, by_backend);
    session.query(receipt_sql, "b", "stout", 86, 80, by_backend | settle::flag_booking_differs);
    session.query(receipt_sql, "a", "lager", 74, 71, by_backend);
    session.query(receipt_sql, "c", "ale", 73, 1, by_backend | settle::flag_legacy);
    session.query(receipt_sql, "c", "ale", 72, 70, settle::flag_booked_by_staff);
    session.query(receipt_sql, "c", "ale", 5, 1, by_backend);
    session.run("UPDATE tapline.receipt SET volume_ml = 0 WHERE seq = 9999 - 5");
    // An interrupted pour that staff have booked was never on its way to central.
    session.query(receipt_sql, "c", "ale", 30, 20, settle::flag_booked_by_staff);
    session.run("UPDATE tapline.receipt SET epoch = 0 WHERE seq = 9999 - 30");

    std::vector<std::array<std::int64_t, 3>> found;
    for (const health::Outage& outage : health::read_outages(session)) {
        found.push_back({outage.length_s / 60, outage.pours, outage.differing_pours});
    }
    CHECK(found == decltype(found){{4, 2, 0}, {20, 2, 1}});
}

}  // namespace tapline::test
