// Several sessions settle a backlog with the same results as one.
#include <chrono>
#include <functional>
#include <thread>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/ingest/settle/core/flags.hpp"
#include "tests/pg/ingest/later_bar.hpp"
#include "tests/support/pg_cluster.hpp"
#include "tests/support/within.hpp"

namespace tapline::test {

namespace {

constexpr Seq overlap_rows = 200;
constexpr std::chrono::seconds overlap_patience{60};

/// Guest 1 pours 100 ml for 0.45 again and again, at every tap. The money lasts for 222 pours.
struct OverlapFixture {
    TestDatabase database;
    pg::Session session = database.connect();
    Bar bar{session};
    LaterBar later{session};
    settle::SettleOptions options = options_for(database.url());

    explicit OverlapFixture(const std::string& revision) {
        furnish(bar);
        bar.keg(2, 50'000, 450);
        bar.tap(2, 2);
        raise_bar(session, revision);
        if (revision != "0001") {
            later.visit(1, 1, "8c5efc0c", "2026-11-20T17:00:00Z");
        }
        options.sessions = 2;
        options.group_lock_timeout = overlap_patience;
    }

    FakeJournal backlog(int tap, Seq rows = overlap_rows) {
        FakeJournal journal(tap);
        journal.hello(session);
        for (Seq seq = 1; seq <= rows; ++seq) {
            RawPour row = pour(seq, fmt::format("{}{:07}", tap, seq), 100);
            set(row, "tap_id", std::int64_t{tap});
            journal.add(row);
        }
        return journal;
    }

    bool await_session(const std::string& condition) {
        const std::string sql =
            "SELECT count(*) FROM pg_stat_activity a WHERE datname = current_database()"
            " AND application_name = 'tapline settle fast' AND " +
            condition;
        return within(overlap_patience, [&] { return bar.number(sql) > 0; });
    }

    std::int64_t sessions_writing_pours() {
        return bar.number(
            "SELECT count(*) FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE datname ="
            " current_database() AND relation = 'pours'::regclass AND mode = 'RowExclusiveLock'"
        );
    }

    /// Stops tap 1's group in its turn, and calls `meanwhile` when tap 2's is waiting for it.
    void settle_side_by_side(const std::function<void()>& meanwhile) {
        const wire::Batch first = backlog(1).all();
        const wire::Batch second = backlog(2).all();
        settle::Settler settler(options);
        wait_ready(settler);
        settle::Outcome first_outcome, second_outcome;
        {
            std::jthread first_sender, second_sender;
            pg::Session blocker = database.connect();
            const pg::Transaction blocking(blocker);
            blocker.query("SELECT FROM kegs WHERE keg_id = $1::uuid FOR NO KEY UPDATE", keg_id(1));
            first_sender = std::jthread([&] { first_outcome = send(settler, "tap-1", first); });
            REQUIRE(await_session("wait_event_type = 'Lock'"));
            second_sender = std::jthread([&] { second_outcome = send(settler, "tap-1", second); });
            REQUIRE(await_session(
                "state = 'idle in transaction' AND state_change < now() - interval '0.1 s'"
            ));
            meanwhile();
        }
        CHECK(ack(first_outcome).quarantined.empty());
        CHECK(ack(second_outcome).acked_through == overlap_rows);
    }

    void await_early_inserts() {
        CHECK(within(overlap_patience, [this] { return sessions_writing_pours() == 2; }));
    }

    std::int64_t flagged(int flag) {
        return bar.number(
            fmt::format("SELECT count(*) FROM tapline.receipt WHERE flags & {} <> 0", flag)
        );
    }
};

}  // namespace

TEST_CASE("overlapping groups see what the other has charged and drawn") {
    const std::string revision = GENERATE("0001", "0016");
    CAPTURE(revision);
    OverlapFixture f(revision);
    f.session.run(fmt::format(
        "ALTER TABLE taps DROP CONSTRAINT IF EXISTS taps_keg_id_key; DELETE FROM taps WHERE tap_id "
        "= 2;"
        "DELETE FROM tapline.tap_keg_history; UPDATE kegs SET current_volume_ml = {}",
        300 * 100
    ));
    f.bar.tap(2, 1);
    std::string transactions;
    f.settle_side_by_side([&] {
        f.await_early_inserts();
        transactions = f.bar.text("SELECT array_agg(backend_xid)::text FROM pg_stat_activity");
    });
    CHECK(f.bar.balance_cents(1) == 10'000 - 400 * 45);
    CHECK(f.bar.keg_volume_ml(1) == -100 * 100);
    CHECK(f.flagged(settle::flag_overdrawn) == 400 - 222);
    CHECK(f.flagged(settle::flag_keg_not_in_use) == 400 - 300);
    // Neither group had to start again.
    CHECK(
        f.bar.number(
            "SELECT count(*) FROM tapline.receipt WHERE xmin = ANY ('" + transactions + "')"
        ) == 400
    );
}

TEST_CASE("an overlapping group fills its pending row, even one that appears after its inserts") {
    const bool appears_late = GENERATE(false, true);
    CAPTURE(appears_late);
    OverlapFixture f("0016");
    f.later.authorise(1, 2, "2026-11-20T17:59:50Z");
    const std::string pending = f.bar.text("SELECT pour_id FROM pours");
    if (appears_late) {
        f.session.run("UPDATE pours SET sync_status = 'rejected'");
    }
    f.settle_side_by_side([&] {
        f.await_early_inserts();
        if (appears_late) {
            f.session.run("UPDATE pours SET sync_status = 'pending_sync'");
        }
    });
    CHECK(f.bar.text("SELECT pour_id FROM pours WHERE client_tx_id = '20000001'") == pending);
    CHECK(f.bar.number("SELECT count(*) FROM pours") == 400);
    CHECK(f.bar.balance_cents(1) == 10'000 - 400 * 45);
    CHECK(f.later.left_open() == 0);
}

TEST_CASE("a booking by hand that appears after the early inserts undoes them") {
    OverlapFixture f("0016");
    f.later.authorise(1, 2, "2026-11-20T17:59:50Z");
    f.later.book_by_hand(1, "2026-11-20T18:01:00Z", "BYHAND", 100, 45);
    // The first group has locked the visit, so the booking is made now and hidden until later.
    f.session.run("UPDATE pours SET is_manual_reconcile = false");
    f.settle_side_by_side([&] {
        f.await_early_inserts();
        f.session.run("UPDATE pours SET is_manual_reconcile = true");
    });
    // Each of tap 2's pours fits the booking, so all wait for a decision.
    CHECK(f.bar.number("SELECT count(*) FROM tapline.quarantine") == 200);
    CHECK(f.bar.number("SELECT count(*) FROM pours") == 201);
    CHECK(f.bar.balance_cents(1) == 10'000 - 201 * 45);
}

TEST_CASE("a trigger on pours sees the rows of the group before") {
    OverlapFixture f("0001");
    f.session.run(
        "CREATE TABLE totals (pours bigint);"
        "CREATE FUNCTION total() RETURNS trigger LANGUAGE plpgsql AS"
        " 'BEGIN INSERT INTO totals SELECT count(*) FROM pours; RETURN NULL; END';"
        "CREATE TRIGGER total AFTER INSERT ON pours EXECUTE FUNCTION total()"
    );
    f.settle_side_by_side([] {});
    CHECK(f.bar.number("SELECT max(pours) FROM totals") == 400);
    CHECK(f.flagged(settle::flag_overdrawn) == 400 - 222);
}

TEST_CASE("backlogs are settled in order, also if the database refuses extra sessions") {
    constexpr int taps = 4;
    constexpr Seq rows = 3 * overlap_rows;
    const int connection_limit = GENERATE(-1, 2);
    CAPTURE(connection_limit);
    OverlapFixture f("0016");
    f.session.run(fmt::format(
        "CREATE ROLE limited LOGIN CONNECTION LIMIT {} IN ROLE tapline", connection_limit
    ));
    f.session.run("ALTER ROLE limited SET search_path = tapline, public");
    std::string& url = f.options.database_url;
    url.replace(url.find("user=tapline"), 12, "user=limited");
    f.options.sessions = 3;
    f.options.max_group_rows = overlap_rows;
    std::vector<std::pair<std::string, wire::Batch>> batches;
    for (int tap = 1; tap <= taps; ++tap) {
        if (tap > 2) {
            f.bar.keg(tap, 50'000, 450);
            f.bar.tap(tap, tap);
        }
        const FakeJournal journal = f.backlog(tap, rows);
        for (Seq first = 1; first <= rows; first += overlap_rows) {
            batches.emplace_back("tap-1", journal.batch(first, first + overlap_rows - 1));
        }
    }
    {
        settle::Settler settler(f.options);
        wait_ready(settler);
        for (const settle::Outcome& outcome : send_all(settler, batches)) {
            CHECK(ack(outcome).quarantined.empty());
        }
    }
    CHECK(f.bar.balance_cents(1) == 10'000 - taps * rows * 45);
    CHECK(f.flagged(settle::flag_overdrawn) == taps * rows - 222);
    CHECK(f.flagged(settle::flag_keg_not_in_use) == taps * (rows - 500));
    f.session.run("DROP ROLE limited");
}

}  // namespace tapline::test
