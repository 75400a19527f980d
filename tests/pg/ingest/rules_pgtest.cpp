// Settling into the schemas that the bar has had: each pour is charged once and to its visit, and
// nothing of it is left open.
#include <atomic>
#include <chrono>
#include <thread>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/indexes.hpp"
#include "central/ingest/offline/replay.hpp"
#include "central/ingest/reconcile/read_accounts.hpp"
#include "central/ingest/settle/release.hpp"
#include "central/schema/revision/lineages/embedded_files.hpp"
#include "tests/pg/ingest/later_bar.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

// The pours of `pour` begin at 18:00:00 and take four seconds.
constexpr const char* an_hour_before = "2026-11-20T17:00:00Z";
constexpr const char* just_before = "2026-11-20T17:59:50Z";
constexpr const char* a_minute_after = "2026-11-20T18:01:00Z";

struct RulesFixture {
    TestDatabase database;
    pg::Session session = database.connect();
    Bar bar{session};
    LaterBar later{session};
    settle::Settler settler{options_for(database.url())};
    FakeJournal journal{1};

    explicit RulesFixture(const std::string& revision) {
        furnish(bar);
        raise_bar(session, revision);
        journal.hello(session);
        wait_ready(settler);
    }

    void add(Seq seq, const std::string& id, std::int64_t volume_ml = 1'000) {
        journal.add(pour(seq, id, volume_ml));
    }

    wire::Ack settle_all() { return ack(send(settler, journal.controller(), journal.all())); }

    std::string state_of(const std::string& id) {
        return bar.text(fmt::format(
            "SELECT concat_ws(' ', sync_status, volume_ml, amount_charged, short_id) FROM pours"
            " WHERE client_tx_id = '{}'",
            id
        ));
    }
};

}  // namespace

TEST_CASE("each revision of the bar has its rules, and its pour belongs to the visit") {
    RulesFixture f("0001");
    CHECK(bar::choose_rules(f.session).rules->name == "bar_0001");
    Seq seq = 0;
    for (const auto& revision : later_revisions()) {
        INFO("at " << revision.id);
        f.session.run(revision.ddl);
        // A new table alone is noticed within seconds.
        bar::forget_rules();
        CHECK(bar::choose_rules(f.session).rules->name == revision.rules);
        if (seq == 0) {
            f.later.visit(1, 1, "8c5efc0c", an_hour_before);
        }
        if (revision.id >= "0004") {
            f.later.authorise(1, 1, just_before);
        }
        const auto id = fmt::format("{:08x}-at-{}", ++seq, revision.id);
        f.add(seq, id);
        CHECK(f.settle_all().quarantined.empty());
        CHECK(
            f.bar.text("SELECT visit_id FROM pours WHERE client_tx_id = '" + id + "'") ==
            visit_id(1)
        );
        CHECK(f.bar.balance_cents(1) == 10'000 - seq * 450);
        CHECK(f.bar.keg_volume_ml(1) == 50'000 - seq * 1'000);
        CHECK(f.bar.number("SELECT count(*) FROM pours") == seq);
        if (revision.id >= "0004") {
            CHECK(f.state_of(id) == fmt::format("synced 1000 4.50 {:08X}", seq));
            CHECK(f.later.left_open() == 0);
        }
    }
    CHECK(seq == static_cast<Seq>(later_revisions().size()));
    CHECK(
        f.bar.number("SELECT count(*) FROM audit_logs WHERE action = 'pos_stub_pour_notified'") == 4
    );
}

TEST_CASE("every pour of a backlog is charged, whatever the number of authorisations") {
    for (const int authorised : {0, 1, 2}) {
        for (const std::string revision : {"0004", "0009", "0012", "0016"}) {
            INFO(authorised << " authorisations at " << revision);
            RulesFixture f(revision);
            f.later.visit(1, 1, "8c5efc0c", an_hour_before);
            for (int i = 0; i < authorised; ++i) {
                f.later.authorise(1, 1, just_before);
            }
            for (Seq seq = 1; seq <= 3; ++seq) {
                f.add(seq, fmt::format("pour-{}", seq));
            }
            CHECK(f.settle_all().quarantined.empty());
            CHECK(f.bar.balance_cents(1) == 10'000 - 3 * 450);
            CHECK(f.bar.number("SELECT count(*) FROM pours WHERE sync_status = 'synced'") == 3);
            CHECK(f.later.left_open() == 0);
        }
    }
}

TEST_CASE("a pour reads none of the older ones, also by plans made while there were hardly any") {
    constexpr int older = 2'000;
    const std::string revision = GENERATE("0001", "0002", "0004", "0009", "0012", "0013", "0016");
    INFO("at " << revision);
    RulesFixture f(revision);
    f.session.run("ALTER TABLE pours SET (autovacuum_enabled = off)");
    if (revision >= "0002") {
        f.later.visit(1, 1, "8c5efc0c", an_hour_before);
    }
    const auto settle_two = [&](Seq first) {
        f.add(first, fmt::format("{:08}", first));
        f.add(first + 1, fmt::format("{:08}", first + 1));
        const auto batch = f.journal.batch(first, first + 1);
        CHECK(ack(send(f.settler, f.journal.controller(), batch)).quarantined.empty());
    };
    settle_two(1);
    f.session.run("VACUUM ANALYZE");
    settle_two(3);
    // Rows of the same guest and card; from 0002 on, of no visit.
    f.session.query(
        "INSERT INTO pours SELECT (jsonb_populate_record(p, jsonb_build_object('pour_id', "
        "gen_random_uuid(),"
        " 'client_tx_id', 'old ' || n, 'visit_id', NULL))).* FROM (SELECT p FROM pours p LIMIT 1) "
        "one,"
        " generate_series(1, $1::int) n",
        older
    );
    if (revision >= "0004") {
        f.later.authorise(1, 1, just_before);
    }
    settle_two(5);
    // A session that ends hands in its statistics.
    f.session.run(
        "SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity"
        " WHERE datname = current_database() AND pid <> pg_backend_pid()"
    );
    const auto read = f.bar.number(
        "SELECT seq_tup_read + (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes i WHERE i.relid "
        "= t.relid)::bigint"
        " FROM pg_stat_user_tables t WHERE relid = 'pours'::regclass"
    );
    CHECK(read < older / 4);
    CHECK(f.bar.balance_cents(1) == 10'000 - 6 * 450);
}

TEST_CASE("an authorised price is the one that is charged") {
    RulesFixture f("0012");
    f.later.visit(1, 1, "8c5efc0c", an_hour_before);
    f.later.authorise(1, 1, just_before, "0.0030");
    f.add(1, "pour-1");
    CHECK(f.settle_all().quarantined.empty());
    CHECK(f.bar.balance_cents(1) == 10'000 - 300);
}

TEST_CASE("A pour doesn't pay the price of an abandoned authorisation") {
    RulesFixture f("0012");
    f.later.visit(1, 1, "8c5efc0c", an_hour_before);
    f.later.authorise(1, 1, an_hour_before, "0.0030");
    f.add(1, "pour-1");
    CHECK(f.settle_all().quarantined.empty());
    CHECK(f.bar.balance_cents(1) == 10'000 - 450);
}

TEST_CASE("a waiting pour doesn't pay the price of a later authorisation") {
    RulesFixture f("0012");
    f.later.visit(1, 1, "8c5efc0c", an_hour_before);
    f.later.authorise(1, 1, just_before, "0.0045");
    // Authorising again keeps the pending row and overwrites its price.
    f.session.query("UPDATE visits SET lock_set_at = $1::timestamptz", a_minute_after);
    f.session.run("UPDATE pours SET price_per_ml_at_pour = 0.09");
    if (GENERATE(false, true)) {  // staff have forced the lock open since
        f.session.run("UPDATE visits SET active_tap_id = NULL, lock_set_at = NULL");
    }
    f.add(1, "pour-1");
    CHECK(f.settle_all().quarantined.empty());
    CHECK(f.bar.balance_cents(1) == 10'000 - 450);
}

TEST_CASE("authorising again at the same price keeps the bar's rounding of it") {
    RulesFixture f("0012");
    f.session.run(
        "UPDATE beverages SET sell_price_per_liter = 4.54; DELETE FROM tapline.price_history"
    );
    f.later.visit(1, 1, "8c5efc0c", an_hour_before);
    f.later.authorise(1, 1, just_before, "0.0045");
    f.session.query("UPDATE visits SET lock_set_at = $1::timestamptz", a_minute_after);
    f.add(1, "pour-1");
    CHECK(f.settle_all().quarantined.empty());
    CHECK(f.bar.balance_cents(1) == 10'000 - 450);
}

TEST_CASE("a pour that an operator has booked by hand stays paid") {
    RulesFixture f("0012");
    f.later.visit(1, 1, "8c5efc0c", an_hour_before);
    f.later.authorise(1, 1, just_before);
    // People type the short id, and not always in capitals.
    f.session.run(
        "UPDATE pours SET sync_status = 'reconciled', is_manual_reconcile = true, short_id = "
        "'abcd1234',"
        " volume_ml = 1000, amount_charged = 4.40; UPDATE guests SET balance = balance - 4.40;"
        " UPDATE visits SET active_tap_id = NULL; UPDATE taps SET status = 'active'"
    );
    f.add(1, "abcd1234-rest-of-the-id");
    f.add(2, "next");
    CHECK(f.settle_all().quarantined.empty());
    CHECK(f.bar.balance_cents(1) == 10'000 - 440 - 450);
    CHECK(f.bar.number("SELECT count(*) FROM pours") == 2);
}

TEST_CASE(
    "a pour without a time leaves the guest of now alone, and what was booked by hand stays paid"
) {
    RulesFixture f("0012");
    f.bar.guest(2, 10'000);
    f.later.visit(1, 1, "8c5efc0c", an_hour_before, a_minute_after);
    f.later.authorise(1, 1, just_before);
    f.session.run(
        "UPDATE pours SET sync_status = 'reconciled', is_manual_reconcile = true, short_id = "
        "'ABCD1234',"
        " volume_ml = 1000, amount_charged = 4.40; UPDATE visits SET active_tap_id = NULL"
    );
    f.later.visit(2, 2, "8c5efc0c", "2026-11-20T19:00:00Z");
    f.session.query("UPDATE cards SET guest_id = $1::uuid", guest_id(2));
    // The next guest pours on that tap at this moment.
    f.later.authorise(2, 1, f.bar.text("SELECT now()"));
    auto row = pour(1, "abcd1234-rest-of-the-id", 1'000);
    set(row, "recorded_at", {});
    f.journal.add(row);
    // Nobody has booked this one: either visit may have poured it, and the guest pours on.
    row.seq = 2;
    set(row, "client_tx_id", Text{"not-booked"});
    f.journal.add(std::move(row));
    CHECK(f.settle_all().quarantined.size() == 1);
    CHECK(f.bar.quarantined_code() == "assignment_uncertain");
    CHECK(f.bar.balance_cents(2) == 10'000);
    CHECK(f.later.left_open() == 3);
}

TEST_CASE("a guest who is pouring again keeps the lock and the authorisation") {
    RulesFixture f("0012");
    f.later.visit(1, 1, "8c5efc0c", an_hour_before);
    f.later.authorise(1, 1, a_minute_after);
    f.add(1, "pour-1");
    CHECK(f.settle_all().quarantined.empty());
    CHECK(f.bar.balance_cents(1) == 10'000 - 450);
    CHECK(f.later.left_open() == 3);
}

TEST_CASE("a pour in quarantine keeps no visit and no shift open") {
    for (const std::string revision : {"0004", "0012"}) {
        INFO("at " << revision);
        RulesFixture f(revision);
        f.later.visit(1, 1, "8c5efc0c", an_hour_before);
        f.later.authorise(1, 1, just_before);
        auto row = pour(1, "pour-1", 1'000);
        set(row, "volume_ml", Text{"a litre"});
        f.journal.add(std::move(row));
        CHECK(f.settle_all().quarantined.size() == 1);
        CHECK(f.later.left_open() == 0);
        CHECK(f.bar.balance_cents(1) == 10'000);
    }
}

TEST_CASE("an authorisation that never came to a pour ends with the next pour of its tap") {
    RulesFixture f("0012");
    f.bar.guest(2, 10'000);
    f.bar.card("00000002", 2);
    f.later.visit(1, 1, "8c5efc0c", an_hour_before);
    f.later.visit(2, 2, "00000002", an_hour_before);
    f.later.authorise(2, 1, "2026-11-20T17:30:00Z");
    f.later.authorise(1, 1, just_before);
    f.add(1, "pour-1");
    CHECK(f.settle_all().quarantined.empty());
    CHECK(f.later.left_open() == 0);
    CHECK(f.bar.number("SELECT count(*) FROM pours WHERE sync_status <> 'synced'") == 0);
}

TEST_CASE("an authorisation ends by itself on a tap whose journal has nothing left to send") {
    RulesFixture f("0012");
    f.later.visit(1, 1, "8c5efc0c", an_hour_before);
    f.add(1, "pour-1");
    CHECK(f.settle_all().quarantined.empty());
    const auto left_after = [&f](const std::string& minutes, int depth) {
        f.session.run("DELETE FROM pours WHERE sync_status = 'pending_sync'");
        f.later.authorise(1, 1, f.bar.text("SELECT now() - interval '" + minutes + " minutes'"));
        f.session.run(
            fmt::format("UPDATE tapline.journal SET reported_at = now(), depth = {}", depth)
        );
        settle::release_idle_taps(f.session, {});
        return f.later.left_open();
    };
    CHECK(left_after("2", 0) == 3);
    CHECK(left_after("11", 1) == 3);
    CHECK(left_after("11", 0) == 0);
}

TEST_CASE("Built-in rules read local times correctly under any zone and date style", "[settings]") {
    RulesFixture f("0012");
    // This style prints India's zone as IST, which PostgreSQL reads as Israel's.
    pg::ConnectOptions connect{f.database.url()};
    f.session.run(fmt::format(
        "ALTER DATABASE {0} SET timezone = 'Asia/Kolkata'; ALTER DATABASE {0} SET datestyle = "
        "'SQL, DMY';"
        "SET timezone = 'Asia/Kolkata'; ALTER TABLE visits ALTER lock_set_at TYPE timestamp",
        f.bar.text("SELECT quote_ident(current_database())")
    ));
    f.later.visit(1, 1, "8c5efc0c", an_hour_before);
    f.add(1, "pour-1");
    CHECK(f.settle_all().quarantined.empty());
    pg::Session local(connect);
    for (const auto& [minutes, left_open] : {std::pair{2, 3}, {11, 0}}) {
        f.session.run("DELETE FROM pours WHERE sync_status = 'pending_sync'");
        f.later.authorise(
            1, 1, f.bar.text(fmt::format("SELECT now() - interval '{} minutes'", minutes))
        );
        f.session.run("UPDATE tapline.journal SET reported_at = now(), depth = 0");
        settle::release_idle_taps(local, {});
        CHECK(f.later.left_open() == left_open);
    }
    CHECK(local.run("SHOW timezone")[0].text(0) == "UTC");
}

TEST_CASE("the visit of the pour's time pays, also after it was closed and the card was given away"
) {
    for (const std::string revision : {"0002", "0004", "0016"}) {
        INFO("at " << revision);
        RulesFixture f(revision);
        f.bar.guest(2, 10'000);
        f.later.visit(1, 1, "8c5efc0c", an_hour_before, a_minute_after);
        f.later.visit(2, 2, "8c5efc0c", "2026-11-20T19:00:00Z");
        f.session.query("UPDATE cards SET guest_id = $1::uuid", guest_id(2));
        f.add(1, "pour-1");
        CHECK(f.settle_all().quarantined.empty());
        CHECK(f.bar.balance_cents(1) == 10'000 - 450);
        CHECK(f.bar.balance_cents(2) == 10'000);
    }
}

TEST_CASE("a card that replaces a lost one brings no pour of its last guest along") {
    RulesFixture f("0016");
    f.bar.guest(2, 10'000);
    f.later.visit(1, 1, "8c5efc0c", "2026-11-20T16:00:00Z", a_minute_after);
    // Open during the pour, but with another card: it got this one after the first visit's end.
    f.later.visit(2, 2, "8c5efc0c", an_hour_before);
    f.add(1, "pour-1");
    CHECK(f.settle_all().quarantined.empty());
    CHECK(f.bar.balance_cents(1) == 10'000 - 450);
    CHECK(f.bar.balance_cents(2) == 10'000);
}

TEST_CASE("a pour is charged to its visit after the card was lost and the visit got another") {
    RulesFixture f("0016");
    f.session.run("DELETE FROM tapline.card_guest_history");  // the card never had a guest
    f.later.visit(1, 1, "8c5efc0c", an_hour_before);
    f.later.authorise(1, 1, an_hour_before);
    f.session.run(
        "UPDATE cards SET status = 'lost';"
        " INSERT INTO cards (card_uid, status) VALUES ('0badcafe', 'assigned_to_visit');"
        " UPDATE visits SET card_uid = '0badcafe'"
    );
    f.add(1, "pour-1");
    f.add(2, "pour-2");
    CHECK(f.settle_all().quarantined.empty());
    CHECK(f.bar.balance_cents(1) == 10'000 - 2 * 450);
    CHECK(f.later.left_open() == 0);
}

TEST_CASE("two pours of one visit with the same short id are both settled") {
    RulesFixture f("0004");
    f.later.visit(1, 1, "8c5efc0c", an_hour_before);
    f.add(1, "abcd1234-1");
    f.add(2, "abcd1234-2");
    CHECK(f.settle_all().quarantined.empty());
    f.add(3, "abcd1234-3");
    CHECK(ack(send(f.settler, f.journal.controller(), f.journal.batch(3, 3))).quarantined.empty());
    CHECK(f.bar.balance_cents(1) == 10'000 - 3 * 450);
    CHECK(f.bar.number("SELECT count(*) FROM pours WHERE short_id IS NOT NULL") == 1);
}

TEST_CASE("a pour that waited through a change of price costs what the beer cost when it was poured"
) {
    for (const std::string revision : {"0001", "0012"}) {
        INFO("at " << revision);
        RulesFixture f(revision);
        if (revision != "0001") {
            f.later.visit(1, 1, "8c5efc0c", an_hour_before);
        }
        // The price was raised an hour after the pour, and changed to another unit a day later.
        f.session.run("UPDATE beverages SET sell_price_per_liter = 9.00");
        f.session.run("UPDATE beverages SET sell_price_per_liter = 0.09");
        f.session.run(
            "UPDATE tapline.price_history SET changed_at = CASE old_price_per_liter WHEN 4.50"
            " THEN '2026-11-20T19:00:00Z'::timestamptz ELSE '2026-11-21T19:00:00Z' END"
        );
        f.add(1, "pour-1");
        auto later = pour(2, "pour-2", 1'000);
        set(later, "recorded_at", Text{"2026-11-20T20:00:04.000Z"});
        f.journal.add(std::move(later));
        CHECK(f.settle_all().quarantined.empty());
        CHECK(f.bar.balance_cents(1) == 10'000 - 450 - 900);
    }
}

TEST_CASE("staff are told of a pour that only its tail made dearer than the guest had") {
    for (const std::string revision : {"0013", "0016"}) {
        INFO("at " << revision);
        RulesFixture f(revision);
        f.later.visit(1, 1, "8c5efc0c", an_hour_before);
        // 1,000 ml cost 4.50, and 0.90 of that is the tail's: of these three only the second is
        // such a pour.
        f.session.run("UPDATE guests SET balance = 13");
        for (Seq seq = 1; seq <= 3; ++seq) {
            auto row = pour(seq, fmt::format("pour-{}", seq), 1'000);
            set(row, "tail_volume_ml", std::int64_t{seq == 1 ? 0 : 200});
            f.journal.add(std::move(row));
        }
        f.add(4, "pour-4");
        CHECK(f.settle_all().quarantined.empty());
        CHECK(f.bar.balance_cents(1) == 1'300 - 4 * 450);
        CHECK(
            f.bar.text("SELECT string_agg(concat_ws(' ', d ->> 'client_tx_id', d ->> "
                       "'balance_before_charge',"
                       " d ->> 'non_tail_amount_to_charge', d ->> 'amount_to_charge'), ', ')"
                       " FROM (SELECT details::json AS d FROM audit_logs WHERE action = "
                       "'sync_tail_overdraft_accepted'"
                       " AND target_entity = 'Visit' AND target_id = (SELECT visit_id::text "
                       "FROM visits)) a") == "pour-3 4.00 3.60 4.50"
        );
    }
}

TEST_CASE("beer that flowed without a sale is no difference of its keg") {
    RulesFixture f("0013");
    f.later.visit(1, 1, "8c5efc0c", an_hour_before);
    f.add(1, "pour-1");
    CHECK(f.settle_all().quarantined.empty());
    // As the bar's backend does while the beer runs: the row grows, the keg follows.
    f.session.run(
        "BEGIN; INSERT INTO non_sale_flows SELECT gen_random_uuid(), 'e', 1, keg_id, 300, 300 FROM "
        "kegs;"
        " UPDATE kegs SET current_volume_ml = current_volume_ml - 300; COMMIT"
    );
    f.session.run(
        "BEGIN; UPDATE non_sale_flows SET volume_ml = 500, accounted_volume_ml = 500;"
        " UPDATE kegs SET current_volume_ml = current_volume_ml - 200; COMMIT"
    );
    const reconcile::Books books(f.session);
    const auto read = [&books] {
        return reconcile::read_accounts(books, reconcile::Subject::keg, keg_id(1)).at(0);
    };
    CHECK(read().balanced());
    CHECK(read().changes == -500);
    f.session.run("UPDATE kegs SET current_volume_ml = current_volume_ml - 7");
    const auto causes = explain(read(), reconcile::read_trail(books, read()));
    REQUIRE(causes.size() == 1);
    CHECK(causes[0].amount == -7);
}

TEST_CASE("Stored rules may give any placeholder for a pour that they didn't find", "[rules]") {
    RulesFixture f("0001");
    std::string body(bar::built_in_text("bar_0001"));
    const auto begin = body.find("-- tapline: facts");
    body = body.substr(begin, body.find("-- tapline: keg") - begin);
    const std::string volume = "p.volume_ml";
    body.replace(body.find(volume), volume.size(), "coalesce(p.volume_ml, 0.0)");
    f.session.query(
        "INSERT INTO tapline.settling_rules (name, body) VALUES ('placeholders', $1)",
        "-- placeholders\n-- Rules: placeholders\n-- Based On: bar_0001\n" + body
    );
    bar::forget_rules();
    REQUIRE(bar::choose_rules(f.session).rules->name == "placeholders");
    f.add(1, "pour-1");
    CHECK(f.settle_all().quarantined.empty());
    CHECK(f.bar.text("SELECT volume_ml FROM pours") == "1000");
}

TEST_CASE("a revision of the bar brings its own rules and takes them back, beside a settler") {
    RulesFixture f("0012");
    f.later.visit(1, 1, "8c5efc0c", an_hour_before);
    f.add(1, "pour-1");
    CHECK(f.settle_all().quarantined.empty());
    std::string rules(bar::built_in_rules()[2].book.sql);
    REQUIRE(bar::built_in_rules()[2].name == "bar_0012");
    const auto put = [&rules](std::string_view before, std::string_view more) {
        const auto at = rules.find(before);
        REQUIRE(at != std::string::npos);
        rules.insert(at, more);
    };
    put(")\nSELECT", ", till");
    put("\nFROM (SELECT u.*", ", 'till 7'");
    const std::string body =
        "-- tills\n-- Rules: bar_0017\n-- Based On: bar_0012\n-- Needs: pours.till\n"
        "-- tapline: book\n" +
        rules;
    f.session.run(
        "BEGIN; ALTER TABLE pours ADD till text NOT NULL DEFAULT ''; ALTER TABLE pours ALTER till "
        "DROP DEFAULT;"
        "INSERT INTO tapline.settling_rules (name, body) VALUES ('bar_0017', $rules$" +
        body + "$rules$); COMMIT"
    );
    f.add(2, "pour-2");
    CHECK(ack(send(f.settler, f.journal.controller(), f.journal.batch(2, 2))).quarantined.empty());
    CHECK(f.bar.text("SELECT till FROM pours WHERE client_tx_id = 'pour-2'") == "till 7");
    f.session.run(
        "INSERT INTO tapline.settling_rules (name, body) VALUES ('bar_0018',"
        " E'-- more\\n-- Rules: bar_0018\\n-- Based On: bar_0017\\n')"
    );
    bar::forget_rules();
    CHECK(bar::choose_rules(f.session).rules->name == "bar_0018");
    f.session.run("BEGIN; ALTER TABLE pours DROP till; DELETE FROM tapline.settling_rules; COMMIT");
    f.add(3, "pour-3");
    CHECK(ack(send(f.settler, f.journal.controller(), f.journal.batch(3, 3))).quarantined.empty());
    CHECK(f.bar.balance_cents(1) == 10'000 - 3 * 450);
}

TEST_CASE("a rehearsal finds a mistake in a statement that only authorised pours run") {
    RulesFixture f("0012");
    f.later.visit(1, 1, "8c5efc0c", an_hour_before);
    f.session.query(
        "INSERT INTO tapline.sample (revision, slot, raw) VALUES ('j0001', 0, convert_to($1, "
        "'UTF8'))",
        wire::encode_row(pour(1, "pour-1", 1'000))
    );
    const auto replay = [&f] {
        bar::forget_rules();
        const auto replayed = offline::replay_samples(f.session);
        REQUIRE(replayed.size() == 1);
        return replayed[0];
    };
    CHECK_FALSE(replay().is_broken());
    f.session.run(
        "INSERT INTO tapline.settling_rules (name, body) VALUES ('typo', E'-- Rules: typo\\n"
        "-- Based On: bar_0012\\n-- tapline: fill\\nUPDATE pours SET duration = 1')"
    );
    const auto broken = replay();
    CHECK(broken.is_broken());
    CHECK_THAT(broken.refused, Catch::Contains("section `fill`") && Catch::Contains("duration"));
}

TEST_CASE("rules can use the columns that a later release of the tap added to its journal") {
    RulesFixture f("0001");
    std::string book = bar::built_in_rules().back().book.sql;
    const auto put = [&book](std::string_view before, std::string_view more) {
        const auto at = book.find(before);
        REQUIRE(at != std::string::npos);
        book.insert(at, more);
    };
    put(")\nSELECT", ", temperature_c");
    put("\nFROM unnest", ", (i.added ->> 'temperature_c')::numeric");
    put(")\n    AS i(", ", $14::jsonb[]");
    put(")\nORDER BY", ", added");
    const std::string body =
        "-- cold\n-- Rules: cold\n-- Based On: bar_0001\n-- Needs: pours.temperature_c\n"
        "-- tapline: book\n" +
        book;
    f.session.run(
        "ALTER TABLE pours ADD temperature_c numeric;"
        "INSERT INTO tapline.settling_rules (name, body) VALUES ('cold', $rules$" +
        body + "$rules$)"
    );
    auto row = pour(1, "pour-1", 1'000);
    row.more = {{"odd \"name\"", Blob{"\x01"}}, {"temperature_c", 4.5}};
    f.journal.add(std::move(row));
    f.add(2, "pour-2");
    CHECK(f.settle_all().quarantined.empty());
    CHECK(
        f.bar.text(
            "SELECT string_agg(coalesce(temperature_c::text, '-'), ' ' ORDER BY client_tx_id)"
            " FROM pours"
        ) == "4.5 -"
    );
}

TEST_CASE("pours wait while the index is gone by which doubles are known, and none is blamed") {
    RulesFixture f("0001");
    f.add(1, "pour-1");
    CHECK(f.settle_all().quarantined.empty());
    f.session.run("DROP INDEX ix_pours_client_tx_id");
    f.add(2, "pour-2");
    // The first time PostgreSQL says so, then the rules do.
    for (int time = 0; time < 2; ++time) {
        const auto refused = problem(send(f.settler, f.journal.controller(), f.journal.all()));
        CHECK(refused.code == "unknown_schema");
    }
    CHECK(f.bar.number("SELECT count(*) FROM tapline.quarantine") == 0);
    f.session.run("CREATE UNIQUE INDEX ix_pours_client_tx_id ON pours (client_tx_id)");
    bar::forget_rules();
    CHECK(f.settle_all().quarantined.empty());
    CHECK(f.bar.number("SELECT count(*) FROM pours") == 2);
}

TEST_CASE("rules that can't be read stop settling and blame no pour") {
    RulesFixture f("0001");
    f.session.run("INSERT INTO tapline.settling_rules (name, body) VALUES ('x', 'nothing')");
    f.add(1, "pour-1");
    const auto refused = problem(send(f.settler, f.journal.controller(), f.journal.all()));
    CHECK(refused.code == "unknown_schema");
    f.session.run("DELETE FROM tapline.settling_rules");
    CHECK(f.settle_all().quarantined.empty());
    CHECK(f.bar.quarantined_code().empty());
}

TEST_CASE("A bar that has charged stops charging only with rules that say so", "[rules]") {
    RulesFixture f("0001");
    f.add(1, "pour-1");
    REQUIRE(f.settle_all().quarantined.empty());
    const std::string file(revision::embedded_recording().front().body);
    f.session.run(file.substr(0, file.find("-- tapline: downgrade")));
    f.add(2, "pour-2");
    const auto send_both = [&f] {
        bar::forget_rules();
        return send(f.settler, f.journal.controller(), f.journal.all());
    };
    CHECK(problem(send_both()).code == "unknown_schema");
    const auto obstacle = [&f] {
        const auto [schema, rules] = bar::inspect_schema(f.session);
        return bar::usable(rules, schema).error_or("");
    };
    CHECK(obstacle().starts_with("this bar has charged"));
    f.session.run(
        "UPDATE tapline.settling_rules SET body = replace(body, '-- Needs:', E'-- Stops Charging: "
        "a club now\\n-- Needs:')"
    );
    CHECK(obstacle().starts_with("the rules recording name no payer"));
    // As in a bar with its own tables.
    f.session.run("ALTER TABLE tapline.receipt ALTER guest_id TYPE text, ALTER keg_id TYPE text");
    settle::Settler restarted(options_for(f.database.url()));
    wait_ready(restarted);
    CHECK(ack(send(restarted, f.journal.controller(), f.journal.all())).quarantined.empty());
    CHECK(f.bar.text("SELECT client_tx_id FROM pour_log") == "pour-2");
    CHECK(f.bar.balance_cents(1) == 10'000 - 450);
}

TEST_CASE("pours wait while no rules fit the schema, and are settled when some do") {
    RulesFixture f("0002");
    f.later.visit(1, 1, "8c5efc0c", an_hour_before);
    f.session.run(
        "ALTER TABLE pours ADD till_id integer; ALTER TABLE pours ALTER till_id SET NOT NULL"
    );
    f.add(1, "pour-1");
    const auto refused = problem(send(f.settler, f.journal.controller(), f.journal.all()));
    CHECK(refused.status == 503);
    CHECK(refused.code == "unknown_schema");
    f.session.run("ALTER TABLE pours DROP till_id");
    CHECK(f.settle_all().quarantined.empty());
    CHECK(f.bar.quarantined_code().empty());
    CHECK(f.bar.balance_cents(1) == 10'000 - 450);
}

TEST_CASE("An index that the role can't check is listed as unchecked", "[rules]") {
    TestDatabase database;
    pg::Session session = database.connect();
    bar::Rules rules;
    rules.book.sql = "-- Index: guests (guest_id)";
    const pg::Transaction rolled_back(session);
    CHECK(bar::find_missing_indexes(session, rules).empty());
    session.run("SET LOCAL ROLE pg_monitor");
    const auto listed = bar::find_missing_indexes(session, rules);
    REQUIRE(listed.size() == 1);
    CHECK_THAT(bar::missing_index_text(listed.front()), Catch::Contains("wasn't checked"));
}

TEST_CASE(
    "the bar's schema goes up and down beside a settler, and no pour is lost, doubled or blamed"
) {
    RulesFixture f("0001");
    std::atomic<bool> done = false;
    Seq settled = 0;
    std::thread taps([&] {
        FakeJournal journal(1);
        while (!done) {
            journal.add(pour(settled + 1, fmt::format("pour-{}", settled + 1), 1));
            const auto batch = journal.batch(settled + 1, settled + 1);
            while (!send(f.settler, journal.controller(), batch).has_value()) {
                std::this_thread::sleep_for(std::chrono::milliseconds(5));
            }
            ++settled;
        }
    });
    const auto some_pours = [&f] {
        const auto before = f.bar.number("SELECT cursor FROM tapline.cursor");
        const auto more = [&] {
            return f.bar.number("SELECT cursor FROM tapline.cursor") >= before + 5;
        };
        const auto patience = std::chrono::steady_clock::now() + std::chrono::seconds(30);
        while (!more() && std::chrono::steady_clock::now() < patience) {
            std::this_thread::sleep_for(std::chrono::milliseconds(5));
        }
        CHECK(more());
    };
    const auto& revisions = later_revisions();
    for (const auto& revision : revisions) {
        some_pours();
        f.session.run(revision.ddl);
        if (revision.id == "0002") {
            f.later.visit(1, 1, "8c5efc0c", an_hour_before);
        }
    }
    for (auto revision = revisions.rbegin(); revision != revisions.rend(); ++revision) {
        some_pours();
        f.session.run(revision->undo);
    }
    some_pours();
    done = true;
    taps.join();
    CHECK(f.bar.quarantined_code().empty());
    CHECK(f.bar.number("SELECT count(*) FROM pours") == settled);
    CHECK(f.bar.keg_volume_ml(1) == 50'000 - settled);
}

}  // namespace tapline::test
