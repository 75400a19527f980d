// An evening at a bar whose pours wait on their tap until a test delivers them.
#pragma once

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/ingest/reconcile/journals.hpp"
#include "central/ingest/reconcile/read_accounts.hpp"
#include "central/ingest/settle/quarantine/quarantine.hpp"
#include "central/ingest/settle/release.hpp"
#include "common/system/clock.hpp"
#include "tests/pg/ingest/later_bar.hpp"
#include "tests/support/pg_cluster.hpp"
#include "tests/support/resolve.hpp"

namespace tapline::test {

inline std::string evening(int second) {
    return fmt::format("2026-11-20T18:{:02}:{:02}Z", second / 60, second % 60);
}

/// Two visits with 100.00 each, and one tap whose beer costs a cent per ml. Times are in seconds of
/// the evening, and a pour takes four.
struct OutageFixture {
    TestDatabase database;
    pg::Session session = database.connect();
    Bar bar{session};
    LaterBar backend{session};
    FakeJournal journal{1};
    std::string price_per_ml = "0.01";
    bool reports_flow = true;
    bool clock_is_set = true;
    bool records_glass = false;
    Seq recorded = 0;
    Seq delivered = 0;

    explicit OutageFixture(const std::string& revision = "0016") {
        session.run("SET search_path = public");  // the test role is named like our schema
        bar.keg(1, 50'000, 1'000);
        bar.keg(2, 50'000, 2'000);
        bar.tap(1, 1);
        raise_bar(session, revision);
        for (const int guest : {1, 2}) {
            bar.guest(guest, 10'000);
            bar.card(fmt::format("card{}", guest), guest);
            backend.visit(guest, guest, fmt::format("card{}", guest), evening(0));
        }
        session.query("UPDATE tapline.balance_change SET began_at = $1", evening(0));
        session.query("UPDATE tapline.revision_log SET finished_at = $1", evening(0));
        journal.hello(session);
        session.query("UPDATE tapline.journal SET created_at = $1", evening(0));
    }

    void pour_at(int second, const std::string& id, std::int64_t volume_ml, int visit = 1) {
        backend.authorise(visit, 1, evening(second), price_per_ml);
        if (reports_flow && volume_ml > 0) {
            backend.report_flow(visit, evening(second + 1), id, 5, "started");
            backend.report_flow(visit, evening(second + 4), id, volume_ml, "stopped");
        }
        RawPour row = pour(++recorded, id, volume_ml);
        set(row, "card_uid", Text{fmt::format("card{}", visit)});
        set(row, "recorded_at", Text{clock_is_set ? evening(second + 4) : "1970-01-01T00:05:00Z"});
        set(row, "price_cents", volume_ml * (price_per_ml == "0.02" ? 2 : 1));
        if (records_glass) {
            row.more = {{"glass", Text{"glass " + id}}};
        }
        journal.add(std::move(row));
    }

    void power_cut_at(int second, std::int64_t volume_ml) {
        backend.authorise(1, 1, evening(second), price_per_ml);
        backend.report_flow(
            1, evening(second + 2), fmt::format("cut-{}", second), volume_ml, "updated"
        );
    }

    void book_at(int second, std::int64_t volume_ml, const std::string& short_id = "000000") {
        backend.book_by_hand(1, evening(second), short_id, volume_ml, volume_ml);
    }

    void change_at(int second, const std::string& sql) {
        session.run(sql);
        session.query("UPDATE tapline.price_history SET changed_at = $1", evening(second));
        session.query("UPDATE tapline.tap_keg_history SET changed_at = $1", evening(second));
    }

    /// Returns the batch as an agent would resend it after the ack.
    wire::Batch send_batch(wire::Batch batch) {
        const std::chrono::microseconds now = system_clock().now_utc().time_since_epoch();
        const auto prepared = settle::prepare(journal.controller(), batch, now.count()).value();
        batch.evidence = ack(settle::settle_group(session, {&prepared}, {}).at(0)).evidence;
        batch.acked_before = batch.last_seq;
        return batch;
    }

    void deliver(Seq batch_rows = 100) {
        while (delivered < recorded) {
            const Seq last = std::min(recorded, delivered + batch_rows);
            send_batch(journal.batch(delivered + 1, last));
            delivered = last;
        }
    }

    void idle() {
        session.run("UPDATE tapline.journal SET reported_at = now(), depth = 0");
        settle::release_idle_taps(session, {});
    }

    void resolve_all(const settle::Override& instead = {}) {
        for (const auto& item : settle::list_quarantine(session, {})) {
            const auto result =
                test::resolve_quarantined(session, item.id, instead, {"tester", "checked"});
            INFO(result.detail);
            CHECK(result.detail.empty());
        }
    }

    void retry_all() {
        settle::retry_all(session, {}, {"tester", "again"}, [](const settle::MoveResult&) {});
    }

    std::int64_t paid_cents() { return 10'000 - bar.balance_cents(1); }

    std::string quarantined() {
        return bar.text(
            "SELECT string_agg(client_tx_id || ' ' || code, ', ' ORDER BY seq) FROM "
            "tapline.quarantine"
        );
    }

    std::int64_t audit_lines(const std::string& action) {
        return session.query("SELECT count(*) FROM audit_logs WHERE action = $1", action)[0]
            .integer(0);
    }

    /// The first guest has paid for exactly this much, nothing waits, and `reconcile` agrees.
    // NOLINTNEXTLINE(readability-function-size): Catch2's macros add the levels.
    void check_books(std::int64_t cents) {
        CHECK(paid_cents() == cents);
        INFO(quarantined());
        CHECK(quarantined().empty());
        CHECK(backend.left_open() == 0);
        const reconcile::Books books(session);
        for (const auto subject : {reconcile::Subject::guest, reconcile::Subject::keg}) {
            for (const auto& account : reconcile::read_accounts(books, subject, std::nullopt)) {
                CHECK(account.difference() == 0);
            }
        }
        CHECK(reconcile::read_journals(books, std::nullopt).at(0).fault_count == 0);
    }
};

}  // namespace tapline::test
