// A tap loses power during a pour: the backend has a flow report, and the journal has no row.
#include "central/ingest/settle/quarantine/interruption_finder.hpp"
#include "central/ingest/settle/quarantine/quarantine_estimate.hpp"
#include "central/ops/rollback/lost_decisions.hpp"
#include "common/error.hpp"
#include "tests/pg/ingest/outage_fixture.hpp"
#include "tests/support/resolve.hpp"

namespace tapline::test {

namespace {

/// Guest 1 has paid 1.00 for a whole pour, and then drawn 317 ml before the cut.
struct InterruptedFixture : OutageFixture {
    settle::InterruptionFinder finder;
    settle::OperatorWord operator_word{"anna", "power cut"};

    InterruptedFixture() {
        pour_at(10, "whole", 100);
        deliver();
        power_cut_at(60, 317);
    }

    void pi_returns() {
        idle();
        finder.run(session);
    }

    std::int64_t waiting_id() {
        return bar.number("SELECT quarantine_id FROM tapline.quarantine WHERE state = 'waiting'");
    }

    std::int64_t receipts_ml() { return bar.number("SELECT sum(volume_ml) FROM tapline.receipt"); }

    std::int64_t locks() { return bar.number("SELECT count(active_tap_id) FROM visits"); }

    void row_arrives(std::int64_t volume_ml) {
        RawPour row = pour(++recorded, "cut-60", volume_ml);
        set(row, "card_uid", Text{"card1"});
        set(row, "recorded_at", Text{evening(65)});
        set(row, "price_cents", volume_ml);
        journal.add(std::move(row));
        deliver();
    }

    std::string charge() {
        return test::resolve_quarantined(session, waiting_id(), {}, operator_word).outcome;
    }
};

}  // namespace

TEST_CASE_METHOD(
    InterruptedFixture,
    "An interrupted pour waits, and one decision frees its guest",
    "[interrupted]"
) {
    const bool pours_again = GENERATE(false, true);
    if (pours_again) {
        pour_at(200, "after", 50);
        deliver();
    } else {
        pi_returns();
    }
    REQUIRE(bar.quarantined_code() == "interrupted");
    const auto estimate = settle::estimate_charge(session, waiting_id(), {});
    REQUIRE(estimate.candidates.size() == 1);
    CHECK(estimate.candidates[0].guest_id == guest_id(1));
    CHECK(estimate.amounts_cents == std::vector<std::int64_t>{317});
    CHECK(settle::retry_quarantined(session, waiting_id(), operator_word).outcome == "waiting");
    pi_returns();
    CHECK(locks() == (pours_again ? 0 : 1));

    const bool is_charged = GENERATE(true, false);
    if (is_charged) {
        CHECK(charge() == "settled");
    } else {
        settle::write_off_quarantined(session, waiting_id(), operator_word);
    }
    CHECK(backend.left_open() == 0);
    pi_returns();
    const std::int64_t paid = 100 + (pours_again ? 50 : 0) + (is_charged ? 317 : 0);
    CHECK(waiting_id() == 0);
    CHECK(bar.balance_cents(1) == 10'000 - paid);
    CHECK(receipts_ml() == paid);
    CHECK(bar.keg_volume_ml(1) == 50'000 - 417 - (pours_again ? 50 : 0));
    CHECK(reconcile::read_journals(reconcile::Books(session), std::nullopt).at(0).fault_count == 0);
    if (is_charged) {
        check_books(paid);
    }
}

TEST_CASE_METHOD(
    InterruptedFixture, "A pour isn't interrupted while its row may still come", "[interrupted]"
) {
    SECTION("the Pi isn't silent yet") {
        session.run("UPDATE tapline.journal SET reported_at = now() - interval '170 s', depth = 0");
        backend.report_flow(1, "now", "cut-60", 900, "updated");
        session.run("UPDATE audit_logs SET timestamp = least(timestamp, now() - interval '160 s')");
    }
    SECTION("central was away, and the tap has reported the pour's end") {
        backend.report_flow(1, evening(64), "cut-60", 330, "stopped");
        session.run("UPDATE tapline.journal SET reported_at = now() - interval '1 h', depth = 0");
    }
    SECTION("it was poured before tapline") {
        session.run("UPDATE tapline.journal SET created_at = now(), reported_at = now(), depth = 0"
        );
    }
    SECTION("the device was retired before, so the tap has no tapline") {
        session.query(
            "UPDATE tapline.controller SET status = 'retired', status_at = $1", evening(30)
        );
    }
    SECTION("the Pi has pours to send") {
        session.run("UPDATE tapline.journal SET reported_at = now(), depth = 1");
    }
    SECTION("beer still flows") {
        session.run("UPDATE tapline.journal SET reported_at = now(), depth = 0");
        backend.report_flow(1, "now", "cut-60", 900, "updated");
    }
    session.run("UPDATE pours SET created_at = least(created_at, now() - interval '1 hour')");
    finder.run(session);
    CHECK(waiting_id() == 0);
}

TEST_CASE_METHOD(
    InterruptedFixture, "Staff's booking of an interrupted pour gets a receipt", "[interrupted]"
) {
    if (GENERATE(true, false)) {
        pi_returns();
    }
    const std::int64_t booked_ml = GENERATE(317, 330);
    book_at(300, booked_ml);
    session.run("UPDATE pours SET reconciled_at = now() WHERE is_manual_reconcile");
    if (waiting_id() != 0) {
        CHECK_THROWS_AS(settle::write_off_quarantined(session, waiting_id(), operator_word), Error);
    }
    pi_returns();
    CHECK(waiting_id() == 0);
    CHECK(receipts_ml() == 100 + booked_ml);
    CHECK(bar.balance_cents(1) == 9'900 - booked_ml);
    CHECK(
        bar.text("SELECT tapline.flag_names(flags) FROM tapline.receipt WHERE epoch = 0") ==
        "{booked_by_staff}"
    );
}

TEST_CASE_METHOD(
    InterruptedFixture, "A decision leaves a later pour of a dead Pi to be found", "[interrupted]"
) {
    pi_returns();
    backend.authorise(1, 1, evening(200), price_per_ml);
    backend.report_flow(1, evening(204), "second", 150, "stopped");
    CHECK(charge() == "settled");
    pi_returns();
    CHECK(charge() == "settled");
    check_books(100 + 317 + 150);
}

TEST_CASE_METHOD(
    InterruptedFixture,
    "One booking for two cuts is paid once, also with a late row",
    "[interrupted]"
) {
    power_cut_at(90, 100);
    pi_returns();
    book_at(120, 417);
    pi_returns();
    settle::Override booked;
    booked.volume_ml = 417;
    CHECK_THROWS_WITH(
        test::resolve_quarantined(session, waiting_id(), booked, operator_word),
        Catch::Contains("may include other pours")
    );
    const std::int64_t first =
        bar.number("SELECT quarantine_id FROM tapline.quarantine WHERE client_tx_id = 'cut-60'");
    settle::write_off_quarantined(session, first, operator_word, {.volume_ml = 0});
    pi_returns();
    row_arrives(330);
    CHECK(charge() == "settled");
    CHECK(paid_cents() == 100 + 417 + 13);
}

TEST_CASE_METHOD(
    InterruptedFixture, "Nobody pays twice if the tap's row arrives after all", "[interrupted]"
) {
    pi_returns();
    std::int64_t paid = 330;
    std::int64_t drawn_ml = 330;
    SECTION("before the decision") {
        row_arrives(330);
        if (GENERATE(true, false)) {
            CHECK(charge() == "duplicate");
        }
    }
    SECTION("after the charge, with the same volume") {
        CHECK(charge() == "settled");
        row_arrives(317);
        paid = drawn_ml = 317;
    }
    SECTION("after the charge, with more") {
        CHECK(charge() == "settled");
        row_arrives(330);
        CHECK(bar.quarantined_code() == "interrupted_volume_differs");
        if (GENERATE(true, false)) {
            CHECK(charge() == "settled");
            row_arrives(330);  // as from a copy of the card
            CHECK(charge() == "duplicate");
        } else {
            settle::write_off_quarantined(session, waiting_id(), operator_word);
            paid = 317;
        }
    }
    SECTION("after the charge, with less") {
        CHECK(charge() == "settled");
        row_arrives(300);
        CHECK(charge() == "waiting");
        settle::write_off_quarantined(session, waiting_id(), operator_word);
        paid = drawn_ml = 317;
    }
    SECTION("after a write-off, with the same volume") {
        settle::write_off_quarantined(session, waiting_id(), operator_word);
        row_arrives(317);
        paid = 0;
        drawn_ml = 317;
    }
    SECTION("after a write-off, with more") {
        settle::write_off_quarantined(session, waiting_id(), operator_word);
        row_arrives(330);
        CHECK(charge() == "settled");
        paid = 13;
    }
    pi_returns();
    CHECK(waiting_id() == 0);
    CHECK(bar.balance_cents(1) == 9'900 - paid);
    CHECK(bar.keg_volume_ml(1) == 49'900 - drawn_ml);
    CHECK(backend.left_open() == 0);
}

TEST_CASE_METHOD(
    InterruptedFixture,
    "A decision keeps the pending row of a lock that it can't end",
    "[interrupted]"
) {
    pi_returns();
    session.run("UPDATE visits SET lock_set_at = now() + interval '1 hour' WHERE active_tap_id = 1"
    );
    CHECK(charge() == "settled");
    CHECK(locks() == 1);
    CHECK(bar.number("SELECT count(*) FROM pours WHERE sync_status = 'pending_sync'") == 1);
}

TEST_CASE_METHOD(
    InterruptedFixture, "A later pour reveals a cut whatever the tap's clock says", "[interrupted]"
) {
    if (GENERATE(true, false)) {
        backend.force_unlock(1, evening(100));
    }
    clock_is_set = false;
    pour_at(200, "after", 50);
    if (GENERATE(true, false)) {
        backend.force_unlock(1, evening(300));
    }
    deliver();
    CHECK(quarantined() == "cut-60 interrupted");
    CHECK(backend.left_open() == 0);
}

TEST_CASE_METHOD(
    InterruptedFixture, "Two cuts free their guest in either order of decisions", "[interrupted]"
) {
    power_cut_at(120, 100);
    session.query("UPDATE tapline.journal SET reported_at = $1", evening(30));
    session.run("UPDATE tapline.controller SET status = 'retired', status_at = now()");
    finder.run(session);
    settle::QuarantineFilter order;
    order.newest_first = GENERATE(true, false);
    for (const auto& item : settle::list_quarantine(session, order)) {
        CHECK(test::resolve_quarantined(session, item.id, {}, operator_word).device_may_hold_it);
    }
    check_books(100 + 317 + 100);
}

TEST_CASE_METHOD(
    InterruptedFixture, "A pending row without flow waits once its Pi is silent", "[interrupted]"
) {
    session.run("DELETE FROM audit_logs");
    finder.run(session);
    CHECK(waiting_id() == 0);
    session.run("UPDATE tapline.journal SET reported_at = now() - interval '181 s', depth = 0");
    finder.run(session);
    finder.run(session);
    REQUIRE(bar.number("SELECT count(*) FROM tapline.quarantine") == 1);
    std::int64_t paid = 330;
    SECTION("the Pi returns with nothing") {
        pi_returns();
        paid = 0;
    }
    SECTION("the Pi returns with the row") {
        row_arrives(330);
    }
    SECTION("a person decides, and then the row arrives") {
        settle::Override guess;
        guess.volume_ml = 300;
        if (GENERATE(true, false)) {
            test::resolve_quarantined(session, waiting_id(), guess, operator_word);
        } else {
            settle::write_off_quarantined(session, waiting_id(), operator_word);
        }
        CHECK(backend.left_open() == 0);
        row_arrives(330);
        CHECK(paid_cents() < 100 + 330);
        CHECK(charge() == "settled");
    }
    pi_returns();
    CHECK(waiting_id() == 0);
    CHECK(paid_cents() == 100 + paid);
    CHECK(bar.keg_volume_ml(1) == 49'900 - paid);
    CHECK(backend.left_open() == 0);
}

TEST_CASE_METHOD(
    InterruptedFixture, "A preview gives the real change of the balance", "[interrupted]"
) {
    power_cut_at(120, 100);
    session.run("UPDATE guests SET balance = 3");
    const bool is_booked = GENERATE(true, false);
    if (is_booked) {
        book_at(300, 400);
        session.run("UPDATE pours SET reconciled_at = now() WHERE is_manual_reconcile");
    }
    pi_returns();
    const std::int64_t id =
        bar.number("SELECT quarantine_id FROM tapline.quarantine WHERE client_tx_id = 'cut-60'");
    const std::int64_t before_cents = bar.balance_cents(1);
    const auto shown = settle::preview_resolving(session, id, {}, operator_word).result;
    test::resolve_quarantined(session, id, {}, operator_word);
    CHECK(shown.balance_cents == bar.balance_cents(1));
    CHECK(shown.balance_change_cents() == bar.balance_cents(1) - before_cents);
    CHECK(shown.booking.value_or(settle::MatchedBooking()).volume_ml == (is_booked ? 400 : 0));
    CHECK_FALSE(shown.device_may_hold_it);
}

TEST_CASE_METHOD(
    InterruptedFixture,
    "Rules with the seven older columns of flow still find a cut",
    "[interrupted]"
) {
    const std::string flows = bar::choose_rules(session).rules->reported_flow.sql;
    session.query(
        "INSERT INTO tapline.settling_rules (name, body) VALUES ('own', $1)",
        "-- Rules: own\n-- Based On: bar_0016\n-- tapline: reported flow\n"
        "SELECT a, b, c, d, e, f, g FROM (\n" +
            flows + "\n) AS flow (a, b, c, d, e, f, g)"
    );
    bar::forget_rules();
    REQUIRE(bar::choose_rules(session).rules->name == "own");
    pi_returns();
    CHECK(quarantined() == "cut-60 interrupted");
}

TEST_CASE_METHOD(
    InterruptedFixture, "Waiting interruptions don't hide a paid one behind them", "[interrupted]"
) {
    for (int i = 0; i < settle::max_examined_interruptions; ++i) {
        power_cut_at(100 + 10 * i, 10);
    }
    pi_returns();
    session.run(
        "UPDATE pours SET client_tx_id = (SELECT client_tx_id FROM tapline.quarantine"
        " ORDER BY quarantine_id DESC LIMIT 1) WHERE client_tx_id = 'whole'"
    );
    CHECK(
        bar.number("SELECT count(*) FROM tapline.quarantine") ==
        settle::max_examined_interruptions + 1
    );
    pi_returns();
    CHECK(
        bar.number("SELECT count(*) FROM tapline.quarantine") == settle::max_examined_interruptions
    );
}

TEST_CASE_METHOD(
    InterruptedFixture,
    "An interrupted pour doesn't take the booking of a pour that is still away",
    "[interrupted]"
) {
    pi_returns();
    reports_flow = GENERATE(true, false);
    pour_at(200, "away", 120);
    book_at(300, 120);
    session.run("UPDATE pours SET reconciled_at = now() WHERE is_manual_reconcile");
    session.run("UPDATE tapline.journal SET depth = 1");
    finder.run(session);
    if (!reports_flow) {  // a report would show that the booking is the other pour's
        CHECK(charge() == "waiting");
        CHECK_THROWS_WITH(
            settle::write_off_quarantined(session, waiting_id(), operator_word),
            Catch::Contains("by hand")
        );
    }
    deliver();
    pi_returns();
    retry_all();
    CHECK(paid_cents() == 220);
    for (const auto& item : settle::list_quarantine(session, {"booking_ambiguous", ""})) {
        test::resolve_quarantined(session, item.id, {}, operator_word);
    }
    CHECK(charge() == "settled");
    check_books(100 + 120 + 317);
}

TEST_CASE_METHOD(
    InterruptedFixture,
    "Only a named volume confirms a booking that may be another pour's",
    "[interrupted]"
) {
    pi_returns();
    book_at(300, 317);
    session.run("UPDATE pours SET reconciled_at = now() WHERE is_manual_reconcile");
    session.run("UPDATE tapline.journal SET depth = 1");
    REQUIRE(charge() == "waiting");
    settle::Override booked;
    booked.volume_ml = 317;
    CHECK(
        test::resolve_quarantined(session, waiting_id(), booked, operator_word).outcome ==
        "duplicate"
    );
    CHECK(paid_cents() == 100 + 317);
}

TEST_CASE_METHOD(
    InterruptedFixture,
    "Another guest's deleted pour isn't taken for an interrupted one",
    "[interrupted]"
) {
    pour_at(100, "deleted", 50, 2);
    deliver();
    session.run("DELETE FROM pours WHERE client_tx_id = 'deleted'");
    pour_at(200, "after", 50);
    deliver();
    pi_returns();
    CHECK(quarantined() == "cut-60 interrupted");
}

TEST_CASE_METHOD(
    InterruptedFixture,
    "An archived interrupted pour blocks only the undo to a backup without it",
    "[interrupted]"
) {
    pi_returns();
    CHECK(charge() == "settled");
    session.run(
        "INSERT INTO tapline.archived_block (journal_id, epoch, block, offsets, hash_prefixes)"
        " SELECT journal_id, 0, seq / 128, ARRAY[seq % 128], ARRAY[tapline.hash_prefix(row_hash)]"
        " FROM tapline.receipt WHERE epoch = 0"
    );
    pg::Session same = database.connect();
    CHECK_NOTHROW(change::refuse_archived_pours(session, same));
    const TestDatabase earlier;
    pg::Session without = earlier.connect();
    CHECK_THROWS_WITH(change::refuse_archived_pours(session, without), Catch::Contains("archived"));
}

}  // namespace tapline::test
