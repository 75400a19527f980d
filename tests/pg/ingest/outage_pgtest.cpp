// The bar keeps working while pours wait on a tap: it authorises, books by hand, changes prices and
// kegs, closes shifts and migrates. Its books must be right once those pours arrive.
#include "central/db/access/grants.hpp"
#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/reconcile/accept.hpp"
#include "central/ingest/reconcile/correct.hpp"
#include "central/ingest/reconcile/late_pours.hpp"
#include "central/ingest/settle/quarantine/interruption_finder.hpp"
#include "common/error.hpp"
#include "tests/pg/ingest/outage_fixture.hpp"
#include "tests/support/resolve.hpp"

namespace tapline::test {

TEST_CASE("A booking by hand pays for its pour whatever short id staff typed", "[outage]") {
    OutageFixture f(GENERATE("0004", "0016"));
    f.clock_is_set = GENERATE(true, false);
    f.pour_at(10, "first", 400);
    f.book_at(60, 400);
    f.deliver();
    f.check_books(400);
    CHECK(f.audit_lines("late_sync_matched") == 1);
    f.pour_at(61, "second", 400);
    f.deliver();
    f.check_books(800);
}

TEST_CASE("An undated pour is resolved against the booking of its own volume", "[outage]") {
    OutageFixture f;
    f.clock_is_set = false;
    f.reports_flow = false;
    f.pour_at(10, "a", 400);
    f.book_at(20, 400);
    f.pour_at(30, "b", 300);
    f.book_at(40, 300, "111111");
    f.deliver();
    REQUIRE(f.quarantined() == "a booking_ambiguous, b booking_ambiguous");
    CHECK(
        test::resolve_quarantined(f.session, 2, {}, {"tester", "checked"}).outcome == "duplicate"
    );
    CHECK(f.bar.text("SELECT short_id FROM pours WHERE client_tx_id = 'b'") == "111111");
    f.resolve_all();
    f.check_books(700);
}

TEST_CASE("Two bookings pay for two of five waiting pours", "[outage]") {
    OutageFixture f;
    f.pour_at(10, "a", 400);
    f.pour_at(20, "b", 300);
    f.book_at(25, 300);
    f.pour_at(26, "c", 300);
    f.pour_at(40, "named-id", 300);
    f.book_at(50, 300, "named-id");
    f.pour_at(51, "e", 300);
    f.deliver(GENERATE(1, 2, 100));
    f.check_books(1'600);
    CHECK(
        f.bar.text("SELECT string_agg(client_tx_id, ' ' ORDER BY poured_at) FROM pours WHERE "
                   "is_manual_reconcile") == "b named-id"
    );
}

TEST_CASE(
    "A booking pays for one pour only, also across batches without flow reports", "[outage]"
) {
    OutageFixture f;
    f.reports_flow = false;
    f.pour_at(10, "a", 400);
    f.pour_at(20, "b", 400);
    f.book_at(60, 400);
    f.deliver(1);
    f.check_books(800);
}

TEST_CASE("An ambiguous booking waits for an operator, and the guest pays once", "[outage]") {
    OutageFixture f;
    const std::int64_t booked_ml = GENERATE(400, 800);
    f.pour_at(10, "a", 400);
    f.pour_at(20, "b", 400);
    f.book_at(60, booked_ml);
    f.deliver();
    f.retry_all();
    CHECK(f.quarantined() == "a booking_ambiguous, b booking_ambiguous");
    CHECK(f.paid_cents() == booked_ml);
    f.resolve_all();
    f.check_books(800);
}

TEST_CASE("A sum that is booked under one pour's short id charges no pour twice", "[outage]") {
    OutageFixture f;
    f.pour_at(10, "first-id", 300);
    f.pour_at(20, "other-id", 200);
    f.book_at(60, 500, GENERATE("FIRST-ID", "OTHER-ID"));
    f.deliver(GENERATE(1, 100));
    f.retry_all();
    CHECK(f.paid_cents() == 500);
    f.resolve_all();
    f.check_books(500);
}

TEST_CASE("One of several pours can't be resolved with their booked sum", "[outage]") {
    OutageFixture f;
    f.pour_at(10, "named-id", 300);
    f.pour_at(20, "b", 200);
    f.book_at(60, 500, GENERATE("000000", "NAMED-ID"));
    f.deliver();
    f.retry_all();
    settle::Override instead;
    instead.volume_ml = 500;
    CHECK_THROWS_AS(f.resolve_all(instead), Error);
    f.resolve_all();
    f.check_books(500);
}

TEST_CASE("Resolving doesn't take the booking of a later, interrupted pour", "[outage]") {
    OutageFixture f;
    const std::int64_t booked_ml = GENERATE(250, 300);
    f.pour_at(10, "a", 300);
    f.pour_at(20, "b", 300);
    f.book_at(60, 300);
    f.power_cut_at(100, 240);
    f.book_at(200, booked_ml, "111111");
    f.deliver();
    f.resolve_all();
    f.check_books(600 + booked_ml);
}

TEST_CASE("Resolving a pour that was booked with another volume corrects the booking", "[outage]") {
    OutageFixture f;
    const std::int64_t booked_ml = GENERATE(300, 1'000);
    f.pour_at(10, "named-id", 900);
    f.book_at(60, booked_ml, booked_ml == 300 ? "NAMED-ID" : "000000");
    f.deliver();
    CHECK(f.quarantined() == "named-id booking_volume_differs");
    CHECK(f.paid_cents() == booked_ml);
    settle::Override instead;
    if (GENERATE(false, true)) {
        instead.volume_ml = booked_ml;
    }
    f.resolve_all(instead);
    f.check_books(instead.volume_ml.value_or(900));
    CHECK(f.bar.keg_volume_ml(1) == 50'000 - instead.volume_ml.value_or(900));
    CHECK(f.bar.number("SELECT count(*) FROM pours") == 1);
}

TEST_CASE("An interrupted pour stays for staff to book", "[outage]") {
    OutageFixture f;
    f.pour_at(10, "before", 100);
    if (GENERATE(true, false)) {
        f.deliver();
    }
    f.power_cut_at(20, 450);
    for (const int second : {100, 200}) {
        f.pour_at(second, fmt::format("after-{}", second), 450, 2);
        f.deliver(1);
        CHECK(f.bar.text("SELECT status FROM taps") == "active");
        f.idle();
        CHECK(f.backend.left_open() == 2);
    }
    f.book_at(300, 450);
    f.pour_at(301, "last", 450);
    f.deliver();
    f.idle();
    settle::InterruptionFinder().run(f.session);
    f.check_books(1'000);
}

TEST_CASE("The booking of an interrupted pour doesn't pay for the guest's next pour", "[outage]") {
    OutageFixture f;
    const std::int64_t next_ml = GENERATE(300, 450);
    f.power_cut_at(10, 450);
    f.pour_at(100, "next", next_ml);
    f.book_at(200, 450);
    f.deliver();
    CHECK(f.paid_cents() == (next_ml == 450 ? 450 : 750));
    settle::Override instead;
    instead.separate = true;
    for (const auto& item : settle::list_quarantine(f.session, {"booking_ambiguous", ""})) {
        test::resolve_quarantined(f.session, item.id, instead, {"tester", "checked"});
    }
    f.resolve_all();
    f.check_books(450 + next_ml);
}

TEST_CASE("A force-unlock waives neither a waiting nor an interrupted pour", "[outage]") {
    OutageFixture f;
    f.pour_at(10, "waiting", 100);
    f.backend.force_unlock(1, evening(20));
    f.deliver();
    f.power_cut_at(100, 450);
    f.backend.force_unlock(1, evening(150));
    if (GENERATE(false, true)) {
        f.idle();
    }
    f.pour_at(200, "again", 300, GENERATE(1, 2));
    f.deliver();
    CHECK(f.quarantined() == "cut-100 interrupted");
    f.resolve_all();
    f.check_books(100 + 450 + 300 - (10'000 - f.bar.balance_cents(2)));
}

TEST_CASE("Ordinary pours don't read the audit log, even beside an interrupted one", "[outage]") {
    OutageFixture f;
    const auto scans = [&f] {
        f.session.run("SELECT pg_stat_force_next_flush()");
        return f.bar.number(
            "SELECT seq_scan + idx_scan FROM pg_stat_user_tables WHERE relname = 'audit_logs'"
        );
    };
    const std::int64_t at_start = scans();
    f.power_cut_at(10, 450);
    f.pour_at(100, "first", 100, 2);
    f.deliver();
    const std::int64_t after_first = scans();
    CHECK(after_first > at_start);
    f.pour_at(200, "second", 100, 2);
    f.deliver();
    CHECK(scans() == after_first);
}

TEST_CASE("Pours that share a pending row each get their own price and keg", "[outage]") {
    OutageFixture f;
    const bool new_keg = GENERATE(false, true);
    f.clock_is_set = GENERATE(true, false);
    f.pour_at(10, "cheap", 100);
    f.change_at(
        15,
        new_keg ? fmt::format("UPDATE taps SET keg_id = '{}'", keg_id(2))
                : "UPDATE beverages SET sell_price_per_liter = 20"
    );
    f.price_per_ml = "0.02";
    f.pour_at(16, "dear", 300);
    f.deliver();
    f.check_books(100 + 600);
    CHECK(f.bar.keg_volume_ml(1) == (new_keg ? 49'900 : 49'600));
}

TEST_CASE("Prices are rounded as the backend of each revision does", "[outage]") {
    const auto [revision, per_ml, cents] = GENERATE(table<std::string, std::string, int>(
        {{"0010", "0", 885}, {"0011", "0.0088", 880}, {"0016", "0.0088", 880}}
    ));
    OutageFixture f(revision);
    f.session.query("UPDATE alembic_version SET version_num = $1", revision + "_name");
    f.change_at(0, "UPDATE beverages SET sell_price_per_liter = 8.85");
    f.price_per_ml = per_ml;
    f.pour_at(10, "a", 1'000);
    f.pour_at(20, "b", 1'000);
    f.deliver(1);
    f.check_books(2 * cents);
    reconcile::KnownPrice price;
    price.beverage = "beer 1";
    price.per_liter = "8.85";
    price.until = evening(100);
    CHECK(reconcile::find_mispriced(reconcile::Books(f.session), std::nullopt, price).empty());
}

TEST_CASE("Empty sessions are rejected from revision 0014 on", "[outage]") {
    const std::string revision = GENERATE("0013", "0014", "0016");
    OutageFixture f(revision);
    f.pour_at(10, "a", 0);
    f.pour_at(20, "b", 0);
    f.deliver();
    f.check_books(0);
    const int rejected = revision == "0013" ? 0 : 2;
    CHECK(
        f.bar.number(
            "SELECT count(*) FROM pours WHERE sync_status = 'rejected' AND synced_at IS NULL"
        ) == rejected
    );
    CHECK(f.audit_lines("sync_rejected_zero_volume") == rejected);
    CHECK(f.audit_lines("pos_stub_pour_notified") == 2 - rejected);
}

TEST_CASE("A refusal ends its authorisation and leaves no row", "[outage]") {
    OutageFixture f;
    f.clock_is_set = GENERATE(true, false);
    f.pour_at(10, "a", 400);
    if (GENERATE(false, true)) {
        f.deliver();
    }
    f.pour_at(3'000, "tapline-refusal-1", 0);
    f.deliver(1);
    f.check_books(400);
    CHECK(f.bar.number("SELECT count(*) FROM pours") == 1);
    CHECK(f.audit_lines("pos_stub_pour_notified") == 1);
}

TEST_CASE("A pour that staff booked on a refusal's pending row isn't charged twice", "[outage]") {
    OutageFixture f;
    f.pour_at(10, "a", 400);
    f.pour_at(20, "b", 300);
    f.book_at(60, 300);
    f.pour_at(100, "tapline-refusal-1", 0);
    f.book_at(200, 400, "111111");
    f.deliver();
    CHECK(f.quarantined() == "a booking_ambiguous");
    f.retry_all();
    f.resolve_all();
    f.check_books(700);
}

TEST_CASE(
    "A late pour lands in its own shift, or is listed as missing from the Z report", "[outage]"
) {
    OutageFixture f;
    const bool report_comes_first = GENERATE(false, true);
    f.clock_is_set = GENERATE(true, false);
    f.backend.open_shift(evening(0));
    f.pour_at(10, "a", 400);
    f.pour_at(20, "b", 300);
    f.book_at(60, 300);
    f.backend.close_shift(evening(100));
    f.backend.open_shift(evening(200));
    if (report_comes_first) {
        CHECK(f.backend.make_z_reports() == 300);
    }
    f.deliver();
    CHECK(f.backend.make_z_reports() == (report_comes_first ? 0 : 700));
    const reconcile::Books books(f.session);
    const auto late = reconcile::find_late_pours(books, 10);
    REQUIRE(late.recent == (report_comes_first ? 1 : 0));
    if (report_comes_first) {
        CHECK(late.listed.at(0).amount_cents == 400);
        CHECK(late.listed.at(0).cause == "after_z_report");
        f.session.run(
            "UPDATE tapline.receipt SET settled_at = settled_at - interval '7 days';"
            "UPDATE shift_reports SET generated_at = generated_at - interval '7 days'"
        );
        CHECK(reconcile::find_late_pours(books, 10).recent == 0);
        CHECK(reconcile::find_late_pours(books, 10).count == 1);
    }
}

TEST_CASE("A pour that its Z report lacks is a difference until it is accepted", "[outage]") {
    OutageFixture f;
    f.backend.open_shift(evening(0));
    f.pour_at(10, "a", 400);
    f.pour_at(20, "b", 300);
    f.book_at(60, 300);
    f.backend.close_shift(evening(100));
    CHECK(f.backend.make_z_reports() == 300);
    f.deliver();
    reconcile::ReportRequest z_reports;
    z_reports.scope = reconcile::Scope::z_reports;
    const auto accept = [&](const reconcile::ReportRequest& request) {
        return reconcile::accept_differences(f.session, request, {"anna", "booked by hand"});
    };
    f.session.run("UPDATE kegs SET current_volume_ml = current_volume_ml - 5");
    CHECK_FALSE(reconcile::build_report(f.session, z_reports).balanced());

    SECTION("with every other difference") {
        CHECK(accept({}).pours == 1);
        CHECK(reconcile::build_report(f.session, {}).balanced());
    }
    SECTION("alone") {
        CHECK(accept(z_reports).pours == 1);
        CHECK_FALSE(reconcile::build_report(f.session, {}).balanced());
    }
    const auto report = reconcile::build_report(f.session, z_reports);
    CHECK(report.balanced());
    CHECK(report.late_pours.value().listed.at(0).accepted);
    CHECK(accept(z_reports).pours == 0);
}

TEST_CASE("A NOT NULL column stops only the pours that have no pending row", "[outage]") {
    OutageFixture f;
    f.pour_at(1, "empty", 0);
    f.pour_at(10, "a", 400);
    f.pour_at(20, "b", 300);
    f.pour_at(30, "behind", 200, 2);
    f.session.run(
        "ALTER TABLE pours ADD kind text NOT NULL DEFAULT 'sale'; ALTER TABLE pours ALTER kind "
        "DROP DEFAULT"
    );
    f.deliver();
    CHECK(f.quarantined() == "b no_pending_row");
    CHECK(f.bar.balance_cents(2) == 9'800);
    f.session.run("ALTER TABLE pours ALTER kind SET DEFAULT 'sale'");
    f.retry_all();
    f.check_books(700);
}

TEST_CASE("A gateway role settles only with the privileges of the optional sections", "[outage]") {
    OutageFixture f;
    f.session.run("ALTER TABLE cards DROP guest_id; CREATE ROLE outage_gateway LOGIN");
    access::run_grants(f.session, access::plan_gateway_grants(f.session, "outage_gateway"));
    const auto deliver_as_gateway = [&f] {
        bar::forget_rules();
        f.session.run("SET ROLE outage_gateway");
        f.deliver();
        f.session.run("RESET ROLE");
    };
    f.session.run("REVOKE SELECT ON audit_logs FROM outage_gateway; SET ROLE outage_gateway");
    bar::forget_rules();
    CHECK_THROWS_WITH(bar::choose_rules(f.session), Catch::Contains("SELECT on audit_logs"));
    f.session.run("RESET ROLE");
    CHECK(access::renew_grants(f.session) == std::vector<std::string>{"outage_gateway"});
    f.pour_at(10, "a", 400);
    f.pour_at(20, "b", 300);
    f.book_at(60, 300);
    f.pour_at(70, "empty", 0);
    deliver_as_gateway();
    f.check_books(700);
    f.power_cut_at(100, 450);
    f.pour_at(200, "c", 100);
    deliver_as_gateway();
    CHECK(f.quarantined() == "cut-100 interrupted");
    f.power_cut_at(300, 200);
    f.session.run("UPDATE tapline.controller SET status = 'revoked'; SET ROLE outage_gateway");
    settle::InterruptionFinder().run(f.session);
    f.session.run("RESET ROLE");
    CHECK(f.bar.number("SELECT count(*) FROM tapline.quarantine") == 2);
}

TEST_CASE("Stored rules with their own `open pours` and `release` work as before", "[outage]") {
    OutageFixture f;
    const bar::Rules& base = bar::built_in_rules().front();
    f.session.query(
        "INSERT INTO tapline.settling_rules (name, body) VALUES ('mine', $1)",
        fmt::format(
            "-- Rules: mine\n-- Based On: bar_0016\n-- tapline: open pours\n{}\n"
            "-- tapline: release\n{}",
            base.open_pours.sql,
            base.release.sql
        )
    );
    f.backend.authorise(2, 1, evening(1));
    f.pour_at(10, "named-id", 400);
    f.book_at(60, 390, "named-id");
    f.pour_at(70, "b", 300);
    f.deliver();
    f.check_books(690);
}

TEST_CASE("Our triggers block neither the bar's DDL nor its later writes", "[outage]") {
    TestDatabase database;
    pg::Session session = database.connect();
    Bar bar(session);
    furnish(bar);
    const pg::Result keys = session.run(
        "SELECT format('ALTER TABLE %s DROP CONSTRAINT %I', conrelid::regclass, conname) FROM "
        "pg_constraint"
        " WHERE contype = 'f' AND connamespace = 'public'::regnamespace"
    );
    for (const pg::Row key : keys) {
        session.run(key.text(0));
    }
    const std::array<const char*, 4> watched[] = {
        {"guests", "guest_id", "balance", "7"},
        {"kegs", "keg_id", "current_volume_ml", "7"},
        {"beverages", "beverage_id", "sell_price_per_liter", "7"},
        {"taps", "tap_id", "keg_id", "gen_random_uuid()"},
        {"cards", "card_uid", "guest_id", "gen_random_uuid()"}};
    // {0} is the table, {1} its key, {2} the watched column and {3} a new value for it.
    const char* changes[] = {
        "DROP {1}; UPDATE {0} SET {2} = {3}",
        "DROP {2}; UPDATE {0} SET {1} = {1}",
        "RENAME {1} TO other; UPDATE {0} SET {2} = {3}",
        "RENAME {2} TO other; UPDATE {0} SET other = {3}",
        "ALTER {1} TYPE text; UPDATE {0} SET {1} = 'word'; UPDATE {0} SET {2} = {3}",
        "ALTER {2} TYPE text; UPDATE {0} SET {2} = 'word'"};
    for (const auto& [name, key, column, value] : watched) {
        for (const std::string change : changes) {
            const std::string sql = fmt::format(
                fmt::runtime(
                    "ALTER TABLE {0} " + change +
                    "; WITH old AS (DELETE FROM {0} RETURNING *) INSERT INTO {0} SELECT * FROM old"
                ),
                name,
                key,
                column,
                value
            );
            INFO(sql);
            const pg::Transaction rolled_back(session);
            CHECK_NOTHROW(session.run(sql));
        }
    }
    session.run("ALTER TABLE taps ALTER keg_id TYPE text; UPDATE taps SET keg_id = NULL");
    CHECK(bar.text("SELECT old_keg_id FROM tapline.tap_keg_history") == keg_id(1));
}

TEST_CASE("An added column reaches booked, pending and new rows", "[values]") {
    OutageFixture outage;
    outage.session.run(R"sql(
ALTER TABLE pours ADD COLUMN glass text;
INSERT INTO tapline.settling_rules (name, body) VALUES ('glass', '
-- Rules: glass
-- Based On: bar_0016
-- Added Column: glass')
)sql");
    outage.records_glass = true;
    outage.pour_at(10, "booked", 300);
    outage.book_at(30, 300);
    outage.pour_at(60, "pending", 200);
    outage.pour_at(90, "new", 100);
    outage.deliver();
    CHECK(outage.paid_cents() == 600);
    CHECK(outage.bar.number("SELECT count(*) FROM tapline.receipt") == 3);
    CHECK(outage.bar.text(R"sql(
SELECT string_agg(p.glass, ', ' ORDER BY p.volume_ml) FROM pours p
JOIN tapline.pour_value v ON v.pour_id = p.pour_id::text AND v.added ->> 'glass' = p.glass
)sql") == "glass new, glass pending, glass booked");
}

}  // namespace tapline::test
