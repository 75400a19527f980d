// Balances, kegs and journals against their receipts, on a bar whose own programs write too.
// TAPLINE_TEST_SEED repeats the random run.
#include <cstdlib>
#include <iostream>
#include <map>
#include <random>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/ingest/reconcile/days.hpp"
#include "central/ingest/reconcile/journals.hpp"
#include "central/ingest/reconcile/read_accounts.hpp"
#include "central/ingest/settle/core/decision.hpp"
#include "common/error.hpp"
#include "tests/pg/ingest/bar.hpp"
#include "tests/support/pg_cluster.hpp"
#include "tests/support/seed.hpp"

namespace tapline::test {

namespace {

using reconcile::Account;
using reconcile::Cause;
using reconcile::Subject;

/// The pilot's backend: reads a balance, computes, writes it absolutely.
class Backend {
  public:
    explicit Backend(const TestDatabase& database)
        : session_(pg::ConnectOptions{database.url(), "backend"}) {}

    void top_up(int guest, std::int64_t cents) {
        pg::Transaction transaction(session_);
        document(guest, cents);
        write(guest, read(guest) + cents);
        transaction.commit();
    }

    std::int64_t read(int guest) {
        return session_
            .query(
                "SELECT (balance * 100)::bigint FROM guests WHERE guest_id = $1::uuid",
                guest_id(guest)
            )[0]
            .integer(0);
    }

    void write(int guest, std::int64_t cents) {
        session_.query(
            "UPDATE guests SET balance = $2::numeric WHERE guest_id = $1::uuid",
            guest_id(guest),
            settle::money_text(cents)
        );
    }

    void document(int guest, std::int64_t cents) {
        session_.query(
            "INSERT INTO transactions (transaction_id, guest_id, amount, type)"
            " VALUES (gen_random_uuid(), $1::uuid, $2::numeric, 'top-up')",
            guest_id(guest),
            settle::money_text(cents)
        );
    }

    /// A pour of its own, charged from a reading that may be old; its keg too.
    void pour(int guest, const std::string& id, std::int64_t cents, std::int64_t balance_read) {
        pg::Transaction transaction(session_);
        session_.query(
            "INSERT INTO pours (pour_id, client_tx_id, guest_id, card_uid, tap_id, keg_id,"
            " volume_ml, amount_charged, price_per_ml_at_pour, poured_at)"
            " VALUES (gen_random_uuid(), $1, $2::uuid, (SELECT c.card_uid FROM cards c"
            " WHERE c.guest_id = $2::uuid), 1, $3::uuid, 100, $4::numeric, 0.45,"
            " '2026-11-20 18:00:00+00')",
            id,
            guest_id(guest),
            keg_id(1),
            settle::money_text(cents)
        );
        session_.query(
            "UPDATE kegs SET current_volume_ml = current_volume_ml - 100 WHERE keg_id = $1::uuid",
            keg_id(1)
        );
        write(guest, balance_read - cents);
        transaction.commit();
    }

  private:
    pg::Session session_;
};

struct ReconcileRoom {
    TestDatabase database;
    pg::Session session = database.connect();
    Bar bar{session};
    Backend backend{database};
    settle::Settler settler{options_for(database.url())};
    FakeJournal journal{1};

    ReconcileRoom() {
        furnish(bar);
        journal.hello(session);
        wait_ready(settler);
    }

    /// The next row of the journal, settled.
    void settle(RawPour row) {
        journal.add(std::move(row));
        const Seq seq = journal.rows().back().seq;
        CHECK(ack(send(settler, "tap-1", journal.batch(seq, seq))).quarantined.empty());
    }

    Account account(Subject subject = Subject::guest, int number = 1) {
        const auto id = subject == Subject::guest ? guest_id(number) : keg_id(number);
        const auto found = reconcile::read_accounts(reconcile::Books(session), subject, id);
        REQUIRE(found.size() == 1);
        return found.front();
    }

    std::vector<Cause> causes(const Account& of) {
        return explain(of, reconcile::read_trail(reconcile::Books(session), of));
    }
};

}  // namespace

TEST_CASE("settled pours, top-ups and pours of the bar's own balance") {
    ReconcileRoom room;
    room.settle(pour(1, "a", 1'000));
    room.backend.top_up(1, 5'000);
    room.settle(pour(2, "b", 500));
    room.backend.pour(1, "own", 45, room.backend.read(1));
    room.settle(pour(3, "c", 0));
    const auto guest = room.account();
    CHECK(guest.balanced());
    CHECK(guest.opening == 10'000);
    CHECK(guest.changes == 5'000);
    CHECK(guest.receipts == 450 + 225);
    CHECK(guest.own_pours == 45);
    CHECK(guest.actual == 10'000 + 5'000 - 450 - 225 - 45);
    const auto keg = room.account(Subject::keg);
    CHECK(keg.balanced());
    CHECK(keg.receipts == 1'500);
    CHECK(keg.own_pours == 100);
}

TEST_CASE("settling leaves no row per charge, the bar's own updates do") {
    ReconcileRoom room;
    room.settle(pour(1, "a", 1'000));
    const std::string updates = "SELECT count(*) FROM tapline.balance_change WHERE kind = 'update'";
    CHECK(room.bar.number(updates) == 0);
    room.backend.top_up(1, 100);
    CHECK(room.bar.number(updates) == 1);
    CHECK(
        room.bar.text("SELECT application FROM tapline.balance_change WHERE kind = 'update'") ==
        "backend"
    );
}

TEST_CASE("a charge lost under an absolute update of the backend is found and named") {
    ReconcileRoom room;
    room.settle(pour(1, "kept", 1'000));
    const auto read = room.backend.read(1);
    room.settle(pour(2, "lost", 2'000));
    room.backend.pour(1, "own", 45, read);
    room.settle(pour(3, "later", 100));
    const auto guest = room.account();
    CHECK(guest.difference() == 900);
    const auto causes = room.causes(guest);
    REQUIRE(causes.size() == 1);
    CHECK(causes[0].kind == Cause::Kind::overwrote);
    CHECK(causes[0].amount == 900);
    CHECK(causes[0].update->application == "backend");
    REQUIRE(causes[0].receipts.size() == 1);
    CHECK(causes[0].receipts[0].seq == 2);
    CHECK(causes[0].receipts[0].journal_id == room.journal.id());
    CHECK(room.account(Subject::keg).balanced());
}

TEST_CASE("a keg set by hand is named with the receipts since") {
    ReconcileRoom room;
    room.settle(pour(1, "a", 1'000));
    room.session.query("UPDATE kegs SET current_volume_ml = 48000");
    room.settle(pour(2, "b", 500));
    const auto keg = room.account(Subject::keg);
    CHECK(keg.difference() == -1'000);
    const auto causes = room.causes(keg);
    REQUIRE(causes.size() == 1);
    CHECK(causes[0].kind == Cause::Kind::unexplained);
    REQUIRE(causes[0].receipts.size() == 1);
    CHECK(causes[0].receipts[0].seq == 1);
}

TEST_CASE("an update that poses as settling, or goes round the triggers, is a difference") {
    ReconcileRoom room;
    const bool posing = GENERATE(true, false);
    CAPTURE(posing);
    {
        pg::Transaction transaction(room.session);
        room.session.run(
            posing ? "SET LOCAL tapline.settling = 'on'"
                   : "SET LOCAL session_replication_role = replica"
        );
        room.session.query("UPDATE guests SET balance = balance + 7");
        transaction.commit();
    }
    const auto guest = room.account();
    CHECK(guest.difference() == 700);
    const auto causes = room.causes(guest);
    REQUIRE(causes.size() == 1);
    CHECK(causes[0].kind == Cause::Kind::unrecorded);
}

TEST_CASE("a guest or keg without an opening is no balanced one") {
    ReconcileRoom room;
    room.session.query("DELETE FROM tapline.balance_change");
    CHECK_FALSE(room.account().balanced());
    CHECK_FALSE(room.account(Subject::keg).balanced());
}

TEST_CASE("what stood in the bar before the triggers did is the opening") {
    TestDatabase database;
    pg::Session session = database.connect();
    Bar bar{session};
    furnish(bar);
    session.query("UPDATE tapline.balance_change SET began_at = clock_timestamp()");
    session.query(
        "INSERT INTO transactions (transaction_id, guest_id, amount, type, created_at)"
        " VALUES (gen_random_uuid(), $1::uuid, 50, 'top-up', '2026-01-01')",
        guest_id(1)
    );
    const auto accounts =
        reconcile::read_accounts(reconcile::Books(session), Subject::guest, std::nullopt);
    REQUIRE(accounts.size() == 1);
    CHECK(accounts[0].balanced());
    CHECK(accounts[0].changes == 0);
}

TEST_CASE("a row that is put in anew begins anew") {
    ReconcileRoom room;
    room.settle(pour(1, "a", 1'000));
    room.backend.top_up(1, 500);
    room.session.query(
        "INSERT INTO tapline.balance_change (subject, subject_id, kind, new_value)"
        " SELECT 'guest', guest_id, 'opening', balance FROM guests"
    );
    room.settle(pour(2, "b", 1'000));
    const auto guest = room.account();
    CHECK(guest.balanced());
    CHECK(guest.receipt_count == 1);
    CHECK(guest.change_count == 0);
    CHECK(reconcile::read_trail(reconcile::Books(room.session), guest).receipts.size() == 1);
}

TEST_CASE("a journal is complete through its cursor, and its holes are named") {
    ReconcileRoom room;
    for (const Seq seq : {1, 2, 5, 6}) {
        room.journal.add(pour(seq, fmt::format("p{}", seq), 100));
    }
    auto bad = pour(9, "bad", 100);
    set(bad, "card_uid", Text{"nobody"});
    room.journal.add(bad);
    std::ignore = ack(send(room.settler, "tap-1", room.journal.all()));
    const auto journals = reconcile::read_journals(reconcile::Books(room.session), std::nullopt);
    REQUIRE(journals.size() == 1);
    const auto& state = journals[0];
    CHECK(state.complete_through == 9);
    CHECK(state.rows == 4);
    CHECK(state.volume_ml == 400);
    CHECK(state.amount_cents == 4 * 45);
    CHECK(state.waiting == 1);
    CHECK(state.hash == to_hex(room.journal.hash_at(9)));
    CHECK(state.hole_count == 2);
    REQUIRE(state.holes.size() == 2);
    CHECK(state.holes[0].first == 3);
    CHECK(state.holes[0].last == 4);
    CHECK(state.holes[1].first == 7);
    CHECK(state.holes[1].last == 8);
    CHECK(state.fault_count == 0);
}

TEST_CASE("how far an epoch goes is what its own devices said, and nothing of another epoch") {
    ReconcileRoom room;
    room.journal.add(pour(1, "p1", 100));
    std::ignore = ack(send(room.settler, "tap-1", room.journal.all()));
    room.session.run(
        "INSERT INTO tapline.cursor (journal_id, epoch, cursor, hash, start_seq, updated_at)"
        " SELECT journal_id, epoch + n, 1, hash, 1, updated_at FROM tapline.cursor,"
        " generate_series(1, 2) n;"
        "UPDATE tapline.journal SET max_seq = 9;"
        "DELETE FROM tapline.journal_side"
    );
    const auto reach = [&] {
        std::vector<std::optional<std::int64_t>> reached;
        for (const auto& state :
             reconcile::read_journals(reconcile::Books(room.session), std::nullopt)) {
            reached.push_back(state.max_seq);
        }
        return reached;
    };
    using Reach = std::vector<std::optional<std::int64_t>>;
    CHECK(reach() == Reach{std::nullopt, std::nullopt, 9});
    // pi-1 began anew in epoch 2; the copy in pi-2 stayed in epoch 1 with a pour of its own.
    room.session.run(
        "INSERT INTO tapline.journal_side (journal_id, controller, fingerprint, boot_id, epoch,"
        " acked, max_seq, depth, since, last_seen) SELECT j.journal_id, v.c, v.f, v.b, v.e, 1, "
        "v.m, 0,"
        " now() - v.since, now() - v.seen FROM tapline.journal j, (VALUES"
        " ('tap-1', 'pi-1', 'b1', 1, 7, interval '9 min', interval '8 min'),"
        " ('tap-1', 'pi-1', 'b2', 2, 5, interval '7 min', interval '0'),"
        " ('tap-9', 'pi-9', 'b1', 2, 99, interval '1 min', interval '0'))"
        " AS v (c, f, b, e, m, since, seen)"
    );
    CHECK(reach() == Reach{std::nullopt, 5, 9});
    room.session.run("UPDATE tapline.journal_side SET fingerprint = 'pi-2' WHERE epoch = 1");
    CHECK(reach() == Reach{7, 5, 9});
}

TEST_CASE("a pour that the bar changed or deleted differs from its receipt") {
    ReconcileRoom room;
    room.settle(pour(1, "a", 1'000));
    room.settle(pour(2, "b", 1'000));
    room.settle(pour(3, "c", 1'000));
    room.session.query("UPDATE pours SET volume_ml = 1 WHERE client_tx_id = 'a'");
    room.session.query("DELETE FROM pours WHERE client_tx_id = 'b'");
    room.session.query("UPDATE tapline.cursor SET cursor = 2");
    const auto state =
        reconcile::read_journals(reconcile::Books(room.session), room.journal.id()).at(0);
    REQUIRE(state.faults.size() == 3);
    CHECK(state.faults[0].code == "pour_changed");
    CHECK(state.faults[1].code == "pour_gone");
    CHECK(state.faults[2].code == "beyond_cursor");
    CHECK(state.fault_count == 3);
    // Money is what the receipts say: nothing was paid back.
    CHECK(room.account().balanced());
}

TEST_CASE("a tap's day has the bar's own pours, the receipts and what waits") {
    ReconcileRoom room;
    room.settle(pour(1, "a", 1'000));
    room.backend.pour(1, "own", 45, room.backend.read(1));
    auto night = pour(2, "night", 500);
    set(night, "recorded_at", Text{"2026-11-20T23:30:00.000Z"});
    room.settle(night);
    auto bad = pour(3, "bad", 100);
    set(bad, "card_uid", Text{"nobody"});
    room.journal.add(bad);
    std::ignore = ack(send(room.settler, "tap-1", room.journal.batch(3, 3)));
    const auto utc =
        reconcile::read_days(reconcile::Books(room.session), 1, "2026-11-20", "UTC").at(0);
    CHECK(utc.rows == 3);
    CHECK(utc.volume_ml == 1'600);
    CHECK(utc.receipt_ml == 1'500);
    CHECK(utc.own_ml == 100);
    CHECK(utc.waiting == 1);
    CHECK(utc.waiting_ml == 100);
    CHECK(utc.balanced());
    const auto berlin =
        reconcile::read_days(reconcile::Books(room.session), {}, "2026-11-20", "Europe/Berlin")
            .at(0);
    CHECK(berlin.rows == 2);
    room.session.query("UPDATE pours SET amount_charged = 1 WHERE client_tx_id = 'a'");
    const auto changed =
        reconcile::read_days(reconcile::Books(room.session), 1, "2026-11-20", "UTC").at(0);
    CHECK_FALSE(changed.balanced());
    CHECK(changed.faults.size() == 1);
    const auto fails = [&](const char* day, const char* zone) {
        try {
            std::ignore = reconcile::read_days(reconcile::Books(room.session), 1, day, zone);
            return std::string("taken");
        } catch (const Error& error) {
            return error.code();
        }
    };
    CHECK(fails("20.11.2026", "UTC") == "bad_day");
    CHECK(fails("2026-02-31", "UTC") == "bad_day");
    CHECK(fails("2026-11-20", "Nowhere/Land") == "bad_zone");
    // PostgreSQL takes these for west of Greenwich, and nobody who writes them means that.
    for (const char* zone :
         {"UTC+1",
          "utc+01:00",
          "GMT-1",
          "Etc/GMT+1",
          "+1",
          "+01:00",
          "-05",
          "CET-1",
          "UTC1",
          "CET-1CEST"}) {
        INFO(zone);
        CHECK(fails("2026-11-20", zone) == "bad_zone");
    }
    for (const char* zone : {"europe/berlin", "CET", "UTC", "GMT+0", "EST5EDT", "CEST"}) {
        INFO(zone);
        CHECK(fails("2026-11-20", zone) == "taken");
    }
}

namespace {

/// Random settling, top-ups, old readings and corrections; what each should have done is kept in
/// plain integers.
class World {
  public:
    explicit World(unsigned seed) : random_(seed) {
        room_.bar.guest(2, 20'000);
        room_.bar.card("second", 2);
        true_cents_ = {{1, 10'000}, {2, 20'000}};
    }

    void run(int steps) {
        for (int i = 0; i < steps; ++i) {
            step(i);
        }
    }

    void compare() {
        for (const int guest : {1, 2}) {
            const auto account = room_.account(Subject::guest, guest);
            CAPTURE(guest);
            CHECK(account.expected() == true_cents_[guest]);
            CHECK(account.actual == room_.bar.balance_cents(guest));
            CHECK(account.difference() == room_.bar.balance_cents(guest) - true_cents_[guest]);
            std::int64_t named = 0;
            for (const auto& cause : room_.causes(account)) {
                CHECK(cause.kind != Cause::Kind::unrecorded);
                named += cause.amount;
            }
            CHECK(named == account.difference());
        }
        CHECK(room_.account(Subject::keg).balanced());
    }

  private:
    int pick(int low, int high) { return std::uniform_int_distribution<int>(low, high)(random_); }

    void settle_some(int guest) {
        const Seq first = seq_ + 1;
        const int rows = pick(1, 6);
        for (int i = 0; i < rows; ++i) {
            const std::int64_t ml = pick(0, 900);
            ++seq_;
            auto row = pour(seq_, fmt::format("ours-{}", seq_), ml);
            set(row, "card_uid", Text{guest == 1 ? "8c5efc0c" : "second"});
            room_.journal.add(row);
            true_cents_[guest] -= settle::amount_cents(ml, 450);
        }
        CHECK(
            ack(send(room_.settler, "tap-1", room_.journal.batch(first, seq_))).quarantined.empty()
        );
    }

    void step(int number) {
        const int guest = pick(1, 2);
        switch (pick(1, 6)) {
            case 1:
            case 2:
                settle_some(guest);
                break;
            case 3: {
                const std::int64_t cents = 100 * pick(1, 50);
                room_.backend.top_up(guest, cents);
                true_cents_[guest] += cents;
                break;
            }
            case 4: {
                // An old reading: what is settled in between is taken back.
                const auto read = room_.backend.read(guest);
                settle_some(guest);
                room_.backend.pour(guest, fmt::format("own-{}", number), 45, read);
                true_cents_[guest] -= 45;
                break;
            }
            case 5:
                room_.backend.pour(
                    guest, fmt::format("own-{}", number), 45, room_.backend.read(guest)
                );
                true_cents_[guest] -= 45;
                break;
            default:
                // Nobody wrote down why; the true balance doesn't know of it.
                room_.backend.write(guest, room_.backend.read(guest) + pick(-300, 300));
                break;
        }
    }

    std::mt19937 random_;
    ReconcileRoom room_;
    Seq seq_ = 0;
    std::map<int, std::int64_t> true_cents_;
};

}  // namespace

TEST_CASE("whatever settles and whoever writes, the difference is what was lost, to the cent") {
    const unsigned first = tapline::test::choose_seed();
    for (unsigned seed = first; seed < first + 3; ++seed) {
        std::cout << "TAPLINE_TEST_SEED=" << seed << '\n';
        INFO("TAPLINE_TEST_SEED=" << seed);
        World world(seed);
        world.run(60);
        world.compare();
    }
}

}  // namespace tapline::test
