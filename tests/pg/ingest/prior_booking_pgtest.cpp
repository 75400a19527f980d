// A pour that the backend, staff or the old sync loop have booked gets a receipt, and is compared
// with what tapline would have charged.
#include <future>

#include "central/ingest/pours/correction.hpp"
#include "central/ingest/pours/flags.hpp"
#include "central/ingest/pours/search.hpp"
#include "central/ingest/reconcile/late_pours.hpp"
#include "central/ingest/settle/book.hpp"
#include "central/ingest/settle/recovery/carry.hpp"
#include "tests/pg/ingest/outage_fixture.hpp"
#include "tests/support/within.hpp"

namespace tapline::test {

namespace {

struct BookingFixture : OutageFixture {
    using OutageFixture::OutageFixture;

    void sync_at(int second, const std::string& id, std::int64_t volume_ml, bool refuses = false) {
        backend.sync(1, evening(second), id, volume_ml, refuses);
    }

    /// The tap records no amount, so only the price list can expose a wrong one.
    void book_doubtfully(const std::string& flag) {
        backend.authorise(1, 1, evening(10), flag == "price_differs" ? "0.02" : "0.01");
        RawPour row = pour(++recorded, "a", 400);
        set(row, "card_uid", Text{"card1"});
        set(row, "recorded_at", Text{evening(14)});
        set(row, "price_cents", std::monostate());
        journal.add(std::move(row));
        if (flag == "booking_differs") {
            change_at(15, "UPDATE taps SET keg_id = '" + keg_id(2) + "'");
        } else if (flag == "booked_during_hold") {
            session.query(
                "INSERT INTO tapline.hold (reason, opened_by, opened_at, closed_at)"
                " VALUES ('prices', 'tester', $1, $2)",
                evening(15),
                evening(17)
            );
        }
        sync_at(16, "a", 400);
    }

    std::string receipt_flags() {
        return bar.text(
            "SELECT string_agg(array_to_string(tapline.flag_names(flags), ' '), ', ' ORDER BY seq)"
            " FROM tapline.receipt"
        );
    }

    std::int64_t till_cents() {
        return bar.number(
            "SELECT sum((details::json ->> 'amount_cents')::int) FROM audit_logs"
            " WHERE action = 'pos_stub_pour_notified'"
        );
    }

    void void_pour(const std::string& id) {
        pours::CorrectionRequest request;
        request.id = id;
        request.kind = pours::CorrectionKind::void_pour;
        request.who = "tester";
        request.reason = "only foam";
        static_cast<void>(pours::apply_correction(pours::Store(session), request));
    }
};

}  // namespace

TEST_CASE("A pour that the backend has charged gets a receipt and can be voided", "[booking]") {
    BookingFixture f;
    f.clock_is_set = GENERATE(true, false);
    f.records_glass = true;
    f.pour_at(10, "a", 400);
    f.sync_at(16, "a", 400);
    f.pour_at(20, "b", 300);
    f.deliver();
    f.check_books(700);
    CHECK(f.receipt_flags() == "booked_by_backend, ");
    CHECK(f.bar.number("SELECT count(*) FROM tapline.pour_value") == 2);
    CHECK(f.till_cents() == 300);
    f.void_pour("a");
    f.check_books(300);
}

TEST_CASE("A booking by hand gets a receipt, and a mistyped amount is flagged", "[booking]") {
    BookingFixture f(GENERATE("0004", "0016"));
    const std::int64_t typed_cents = GENERATE(400, 40, 399);
    f.pour_at(10, "a", 400);
    f.backend.book_by_hand(1, evening(60), "000000", 400, typed_cents);
    f.deliver();
    f.check_books(typed_cents);
    CHECK(
        f.receipt_flags() ==
        (typed_cents == 400 ? "booked_by_staff" : "price_differs booked_by_staff")
    );
    CHECK(pours::count_unseen(f.session).pours == (typed_cents == 400 ? 0 : 1));
}

TEST_CASE("A booking on the next keg is flagged, and one at its own price isn't", "[booking]") {
    BookingFixture f;
    f.clock_is_set = GENERATE(true, false);
    const bool changes_keg = GENERATE(true, false);
    f.pour_at(10, "a", 400);
    f.change_at(
        15,
        changes_keg ? "UPDATE taps SET keg_id = '" + keg_id(2) + "'"
                    : "UPDATE beverages SET sell_price_per_liter = 70"
    );
    f.sync_at(16, "a", 400);
    f.deliver();
    f.check_books(400);
    CHECK(
        f.receipt_flags() ==
        (changes_keg ? "booked_by_backend booking_differs" : "booked_by_backend")
    );
}

TEST_CASE("A doubtful booking stays flagged when it is resent after a restore", "[booking]") {
    const std::string doubt = GENERATE("booking_differs", "price_differs", "booked_during_hold");
    const bool backup_has_booking = GENERATE(true, false);
    CAPTURE(doubt, backup_has_booking);
    // Both are copies of one template, so they have the same key for evidence.
    BookingFixture live;
    BookingFixture restored;
    live.book_doubtfully(doubt);
    if (backup_has_booking) {
        restored.book_doubtfully(doubt);
    }
    const wire::Batch batch = live.send_batch(live.journal.all());
    REQUIRE_THAT(live.receipt_flags(), Catch::Contains(doubt));
    restored.send_batch(batch);
    CHECK_THAT(
        restored.receipt_flags(), Catch::Contains(doubt) && !Catch::Contains("history_lost")
    );
    CHECK(pours::count_unseen(restored.session).pours == 1);
    CHECK(restored.paid_cents() == live.paid_cents());
}

TEST_CASE("A pour that the backend has refused is charged in its own row", "[booking]") {
    BookingFixture f;
    f.pour_at(10, "a", 400);
    f.sync_at(16, "a", 400, true);
    f.pour_at(30, "b", 300);
    f.sync_at(36, "b", 300);
    f.deliver(GENERATE(1, 100));
    f.check_books(700);
    CHECK(f.receipt_flags() == ", booked_by_backend");
    CHECK(f.bar.text("SELECT string_agg(sync_status, ' ') FROM pours") == "synced synced");
}

TEST_CASE("A refused pour that staff then book leaves no pending row", "[booking]") {
    BookingFixture f;
    f.pour_at(10, "a", 400);
    f.sync_at(14, "a", 400, true);
    f.backend.authorise(1, 1, evening(15), "0.01");
    f.book_at(60, 400);
    f.deliver();
    f.check_books(400);
    CHECK(f.receipt_flags() == "booked_by_staff");
}

TEST_CASE("The old loop's pours get receipts, and those that it left unpaid wait", "[booking]") {
    BookingFixture f;
    const bool before_setup = GENERATE(true, false);
    for (const int number : {1, 2}) {
        const std::string id = fmt::format("old{}", number);
        f.backend.authorise(1, 1, evening(10 * number), "0.01");
        f.sync_at(10 * number + 5, id, 400, number == 2);
        RawPour row = pour(++f.recorded, id, 400);
        set(row, "card_uid", Text{"card1"});
        set(row, "price_cents", std::int64_t{400});
        set(row, "recorded_at", std::monostate());
        set(row, "legacy_status", Text{number == 2 ? "rejected" : "confirmed"});
        f.journal.add(std::move(row));
    }
    if (before_setup) {
        f.session.query("UPDATE tapline.revision_log SET finished_at = $1", evening(99));
        f.session.query(
            "UPDATE tapline.balance_change SET began_at = $1, kind = 'opening'", evening(99)
        );
    }
    f.deliver();
    CHECK(f.quarantined() == "old2 legacy_unpaid");
    CHECK(f.receipt_flags() == "legacy booked_by_backend");
    CHECK(f.session.query("SELECT corrected_at = $1 FROM tapline.receipt", evening(10))[0].boolean(0
    ));
    f.resolve_all();
    f.check_books(800);
    f.void_pour("old1");
    f.check_books(400);
}

TEST_CASE("A booking that commits while central waits for its visit is not lost", "[booking]") {
    BookingFixture f;
    f.pour_at(10, "a", 400);
    pg::Session other = f.database.connect();
    other.run("SET search_path = public");
    pg::Transaction booking(other);
    LaterBar(other).sync(1, evening(16), "a", 400);
    settle::Settler settler(options_for(f.database.url()));
    wait_ready(settler);
    auto sent = std::async(std::launch::async, [&] {
        return send(settler, f.journal.controller(), f.journal.all());
    });
    CHECK(within(std::chrono::seconds(30), [&] {
        return f.bar.number("SELECT count(*) FROM pg_locks WHERE NOT granted") > 0;
    }));
    booking.commit();
    static_cast<void>(sent.get());
    static_cast<void>(ack(send(settler, f.journal.controller(), f.journal.all())));
    f.check_books(400);
    CHECK(f.receipt_flags() == "booked_by_backend");
}

TEST_CASE("reconcile names the charge that the backend's booking overwrote", "[booking]") {
    BookingFixture f;
    f.pour_at(10, "a", 300);
    f.deliver();
    f.pour_at(20, "b", 400);
    pg::Transaction stale(f.session);
    f.backend.sync(1, "now", "b", 400);
    f.session.query("UPDATE guests SET balance = 96 WHERE guest_id = $1", guest_id(1));
    stale.commit();
    f.deliver();
    const reconcile::Books books(f.session);
    const auto account = reconcile::read_accounts(books, reconcile::Subject::guest, guest_id(1))[0];
    const auto causes = reconcile::explain(account, reconcile::read_trail(books, account));
    REQUIRE(causes.size() == 1);
    CHECK(causes[0].kind == reconcile::Cause::Kind::overwrote);
    CHECK(causes[0].receipts.at(0).seq == 1);
}

TEST_CASE("The till gets the reversal of a booking that is corrected", "[booking]") {
    BookingFixture f;
    f.pour_at(10, "a", 300);
    f.pour_at(20, "b", 200);
    f.book_at(60, 500);
    f.deliver();
    const std::int64_t before = f.till_cents();
    f.resolve_all();
    f.check_books(500);
    CHECK(f.till_cents() == before);
}

TEST_CASE(
    "A late pour counts in its shift by synced_at too, and a booked one isn't late", "[booking]"
) {
    BookingFixture f;
    f.backend.open_shift(evening(0));
    f.pour_at(10, "late", 300);
    f.pour_at(20, "booked", 400);
    f.sync_at(26, "booked", 400);
    f.backend.close_shift(evening(90));
    static_cast<void>(f.backend.make_z_reports());
    f.deliver();
    f.check_books(700);
    CHECK(f.session.query("SELECT FROM pours WHERE synced_at > $1", evening(90)).empty());
    CHECK(reconcile::find_late_pours(reconcile::Books(f.session), 10).count == 1);
}

TEST_CASE("Acknowledged rows without a receipt are not charged when resent", "[booking]") {
    BookingFixture f;
    for (const int number : {1, 2, 3}) {
        f.pour_at(100 * number, fmt::format("pour{}", number), 400);
        f.book_at(100 * number + 20, 400, fmt::format("00000{}", number));
    }
    f.deliver();
    f.session.run("DELETE FROM tapline.receipt WHERE seq > 1");
    f.session.run("DELETE FROM pours WHERE client_tx_id = 'pour3'");
    f.send_batch(f.journal.all());
    CHECK(f.receipt_flags() == "booked_by_staff");
    CHECK(f.quarantined().empty());
    CHECK(f.paid_cents() == 1'200);
}

TEST_CASE("A refused pour that an import has stored as unpaid can be resolved", "[booking]") {
    BookingFixture f;
    f.pour_at(10, "refused", 300);
    f.sync_at(16, "refused", 300, true);
    const std::chrono::microseconds now = system_clock().now_utc().time_since_epoch();
    const auto sent = settle::prepare("", f.journal.all(), now.count()).value();
    settle::SettleRow row;
    row.journal_id = &sent.batch.journal_id;
    row.epoch = sent.batch.epoch;
    row.revision = &sent.batch.revision;
    row.raw = &sent.batch.rows.front();
    row.hash = &sent.rows.front().hash;
    row.pour = &sent.rows.front().pour;
    row.time = &sent.rows.front().time;
    row.outcome.decision = Rejection{"legacy_unpaid", "the backend refused this pour"};
    REQUIRE(settle::keep_rows(f.session, {row}) == 1);
    CHECK(settle::find_quarantined(f.session, 1).code == "legacy_unpaid");
    f.resolve_all();
    CHECK(f.quarantined().empty());
    CHECK(f.paid_cents() == 300);
}

TEST_CASE("A booking in a closed period gets no receipt and is not charged again", "[booking]") {
    BookingFixture f;
    f.pour_at(10, "a", 400);
    f.sync_at(16, "a", 400);
    f.session.query(
        "INSERT INTO tapline.period (period_id, ends_at, who, reason) VALUES (1, $1, 'tester', '')",
        evening(60)
    );
    f.deliver();
    CHECK(f.receipt_flags().empty());
    CHECK(f.quarantined().empty());
    CHECK(f.paid_cents() == 400);
}

TEST_CASE("A restore carries the receipt of a booking that its backup holds", "[booking]") {
    BookingFixture live;
    BookingFixture copy;
    for (BookingFixture* f : {&live, &copy}) {
        f->pour_at(10, "a", 400);
        f->book_at(60, 400);
        f->session.query("UPDATE pours SET pour_id = $1", uuid(9, 1));
    }
    live.deliver();
    const pg::Transaction reading(live.session);
    pg::Transaction writing(copy.session);
    const auto carried = settle::carry_pours(live.session, copy.session, {}, settle::Pours::taken);
    writing.commit();
    CHECK(carried.again.empty());
    CHECK(copy.receipt_flags() == "booked_by_staff");
    CHECK(copy.bar.text("SELECT client_tx_id FROM pours") == "a");
    CHECK(copy.paid_cents() == 400);
}

}  // namespace tapline::test
