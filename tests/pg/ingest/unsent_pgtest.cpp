// Takings name the devices that may still hold pours of their days.
#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/ingest/pours/takings_csv.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test::unsent_pours {

namespace {

// The bar's zone is chosen so that it is about noon. It opens daily from 17:00 to 01:00.
// at(2, '20:00') is the evening of two days ago.
constexpr std::string_view harbour_sql = R"sql(
INSERT INTO tapline.bar (name, time_zone, opening_hours)
SELECT 'Harbour', 'Etc/GMT' || to_char(extract(hour FROM now() AT TIME ZONE 'UTC') - 12, 'FMS99'),
    array_agg(int4range(day * 1440 + 1020, day * 1440 + 1500)) FROM generate_series(0, 6) AS day;
CREATE FUNCTION public.at(days_ago int, clock time) RETURNS timestamptz
    RETURN (SELECT ((now() AT TIME ZONE time_zone)::date - days_ago + clock) AT TIME ZONE time_zone FROM tapline.bar WHERE name = 'Harbour');
INSERT INTO tapline.controller (name, status, bar) VALUES ('pi', 'enrolled', 'Harbour');
INSERT INTO tapline.journal (journal_id, controller, created_at, reported_at, depth, max_seq)
VALUES (md5('old')::uuid, 'pi', at(30, '12:00'), now(), 0, 1);
INSERT INTO tapline.cursor (journal_id, epoch, cursor, updated_at) VALUES (md5('old')::uuid, 1, 1, at(20, '20:00'));
INSERT INTO tapline.receipt (pour_id, journal_id, epoch, seq, revision, row_hash, guest_id, keg_id, volume_ml, amount,
    price_per_liter, time_quality, corrected_at, settled_at)
SELECT id, id, 1, 1, 'j0001', '', id, id, 100, 1, 10, 'exact', at(4, '20:00'), at(4, '20:00') FROM CAST(md5('old') AS uuid) id
)sql";

struct UnsentFixture {
    TestDatabase database;
    pg::Session session = database.connect();

    UnsentFixture() { session.run(harbour_sql); }

    void last_report(const std::string& time_sql, int waiting = 0) {
        session.run(fmt::format(
            "UPDATE tapline.controller SET last_seen = {0};"
            "UPDATE tapline.journal SET reported_at = {0}, depth = {1}, max_seq = 1 + {1}",
            time_sql,
            waiting
        ));
    }

    pours::TakingsReport report(const std::string& by = "day") {
        const pg::Result first =
            session.run("SELECT (at(5, '12:00') AT TIME ZONE time_zone)::date FROM tapline.bar");
        return pours::read_takings(session, {std::string(first[0].text(0)), "", "Harbour", by});
    }

    /// One character for each day, from five days ago until today. An incomplete one is '?'.
    std::string days() {
        const pours::TakingsReport takings = report();
        std::string marks;
        for (const std::string& day : takings.periods) {
            marks += takings.devices_behind(day).empty() ? '.' : '?';
        }
        CHECK(takings.is_complete() == (marks == "......"));
        return marks;
    }
};

}  // namespace

TEST_CASE("A silent device leaves days incomplete once its bar has been open", "[takings]") {
    UnsentFixture f;
    CHECK(f.days() == "......");
    f.last_report("at(0, '00:59')");
    CHECK(f.days() == "......");
    f.last_report("at(0, '00:50')");
    CHECK(f.days() == "....??");
    f.session.run("UPDATE tapline.journal SET heartbeat_s = 900");
    CHECK(f.days() == "......");
    f.last_report("at(2, '00:59')");
    CHECK(f.days() == "...???");
    f.last_report("at(19, '01:10')");
    CHECK(f.days() == "??????");

    SECTION("the bar is closed for the season") {
        f.session.run("UPDATE tapline.bar SET opening_hours = '{}'");
    }
    SECTION("the device is retired") {
        f.session.run("UPDATE tapline.controller SET status = 'retired'");
    }
    SECTION("the device is revoked") {
        f.session.run("UPDATE tapline.controller SET status = 'revoked'");
    }
    SECTION("the device is in another bar") {
        f.session.run(
            "UPDATE tapline.controller SET bar = 'Pub'; DELETE FROM tapline.former_bar;"
            "DELETE FROM tapline.receipt"
        );
        CHECK(pours::read_takings(f.session, {"", "", "Pub"}).unsent.size() == 1);
        CHECK(pours::read_takings(f.session, {"", "", "Harbour"}).unsent.empty());
        return;
    }
    CHECK(f.days() == "......");
}

TEST_CASE("A bar without opening hours counts as always open", "[takings]") {
    UnsentFixture f;
    f.session.run("UPDATE tapline.bar SET opening_hours = NULL");
    f.last_report("now() - interval '1 minute'");
    CHECK(f.days() == "......");
    f.last_report("now() - interval '10 minutes'");
    CHECK(f.days() == ".....?");
}

TEST_CASE("A replaced card counts until it is imported or retired", "[takings]") {
    UnsentFixture f;
    f.last_report("at(3, '20:00')", 7);
    CHECK(f.days() == ".?????");
    f.session.run(
        "INSERT INTO tapline.journal (journal_id, controller, created_at, reported_at, depth)"
        " VALUES (md5('new')::uuid, 'pi', at(2, '15:00'), now(), 0);"
        "UPDATE tapline.controller SET last_seen = now()"
    );
    CHECK(f.days() == ".???..");
    const pours::TakingsReport report = f.report();
    CHECK(report.unsent.at(0).waiting_pours == 7);
    CHECK_THAT(
        pours::takings_csv(report),
        Catch::Contains(fmt::format(
            "{0},\"Harbour\",1,100,100,false,0.100,1.00,0,0,0,0,0,0,-100,-100\r\n"
            "{0},\"Harbour (pours may still be on pi)\",0,0,0,false,0,0,0,0,0,0,0,0,0,0\r\n",
            report.periods.at(1)
        ))
    );
    CHECK_FALSE(f.report("month").rows.at(0).is_complete);

    SECTION("its pours have arrived") {
        f.session.run("UPDATE tapline.cursor SET cursor = 8");
    }
    SECTION("it is retired") {
        f.session.run("UPDATE tapline.journal SET retired_at = now() WHERE depth > 0");
    }
    CHECK(f.days() == "......");
    CHECK(f.report().rows.at(0).is_complete);
}

}  // namespace tapline::test::unsent_pours
