// Pours leave the quarantine by an operator's word: once, with a line in the log and a release.
#include <functional>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/ingest/settle/core/flags.hpp"
#include "central/ingest/settle/quarantine/quarantine.hpp"
#include "common/error.hpp"
#include "tests/pg/ingest/bar.hpp"
#include "tests/support/pg_cluster.hpp"
#include "tests/support/resolve.hpp"

namespace tapline::test {

namespace {

const settle::OperatorWord word{"anna", "guest asked", false};

struct QuarantineRoom {
    TestDatabase database;
    pg::Session session = database.connect();
    Bar bar{session};
    settle::Settler settler{options_for(database.url())};
    FakeJournal journal{1};

    QuarantineRoom() {
        furnish(bar);
        journal.hello(session);
        session.run("INSERT INTO tapline.setting (key, value) VALUES ('environment', 'dev')");
        wait_ready(settler);
    }

    /// Sends one spoiled pour of a litre; its id in quarantine.
    std::int64_t keep(const std::string& column, Value value) {
        auto row = pour(1, "a", 1'000);
        set(row, column, std::move(value));
        journal.add(row);
        REQUIRE(ack(send(settler, "tap-1", journal.all())).quarantined.size() == 1);
        return bar.number("SELECT quarantine_id FROM tapline.quarantine");
    }

    void check_settled() {
        CHECK(bar.number("SELECT count(*) FROM tapline.quarantine") == 0);
        CHECK(bar.number("SELECT count(*) FROM pours") == 1);
        CHECK(bar.number("SELECT count(*) FROM tapline.receipt WHERE seq = 1") == 1);
        CHECK(bar.balance_cents(1) == 10'000 - 450);
        CHECK(bar.keg_volume_ml(1) == 49'000);
        const auto answer = ack(send(settler, "tap-1", journal.all()));
        CHECK(answer.quarantined.empty());
        REQUIRE(answer.released.size() == 1);
        CHECK(answer.released[0] == wire::Released{1, 1, "settled", answer.released[0].evidence});
    }
};

std::string code_of(const std::function<void()>& work) {
    try {
        work();
    } catch (const Error& error) {
        return error.code();
    }
    return {};
}

}  // namespace

TEST_CASE("a retry settles once the card is there, and leaves it waiting before") {
    QuarantineRoom room;
    const auto id = room.keep("card_uid", Text{"ffffffff"});
    const auto early = settle::retry_quarantined(room.session, id, word);
    CHECK(early.outcome == "waiting");
    CHECK(early.code == "unknown_card");
    room.bar.card("ffffffff", 1);
    CHECK(settle::retry_quarantined(room.session, id, word).outcome == "settled");
    room.check_settled();
    CHECK(room.bar.text("SELECT time_quality FROM tapline.receipt") == "exact");
    CHECK(room.bar.text("SELECT poured_at FROM pours") == "2026-11-20 18:00:00+00");
    CHECK(
        room.bar.text("SELECT string_agg(outcome || ' ' || who, ',' ORDER BY decision_id)"
                      " FROM tapline.quarantine_decision") == "waiting anna,settled anna"
    );
    CHECK(code_of([&] { settle::retry_quarantined(room.session, id, word); }) == "decided");
    CHECK(code_of([&] {
              settle::retry_quarantined(room.session, id + 1, word);
          }) == "not_in_quarantine");
    const auto shown = settle::find_quarantined(room.session, id);
    CHECK(shown.state == "settled");
    CHECK(shown.code == "unknown_card");
    CHECK(shown.controller == "tap-1");
    CHECK_FALSE(shown.raw.empty());
}

TEST_CASE("a resolve puts the operator's card, volume, tap or keg in place") {
    QuarantineRoom room;
    settle::Override instead;
    std::int64_t id = 0;
    SECTION("card") {
        id = room.keep("card_uid", std::int64_t{5});
        instead.card_uid = "8C5EFC0C";
    }
    SECTION("tap") {
        id = room.keep("tap_id", Text{"one"});
        instead.tap_id = 1;
    }
    SECTION("keg") {
        room.bar.tap(2, std::nullopt);
        id = room.keep("tap_id", std::int64_t{2});
        instead.keg_id = keg_id(1);
    }
    SECTION("volume") {
        id = room.keep("volume_ml", Text{"a litre"});
        instead.volume_ml = 1'000;
    }
    SECTION("negative volume") {
        id = room.keep("volume_ml", std::int64_t{-1});
        instead.volume_ml = 1'000;
    }
    SECTION("id") {
        id = room.keep("client_tx_id", {});
    }
    SECTION("bytes of the id") {
        id = room.keep("client_tx_id", Text{"\xff"});
    }
    SECTION("legacy") {
        id = room.keep("legacy_status", Text{"failed"});
    }
    const auto result = test::resolve_quarantined(room.session, id, instead, word);
    CHECK(result.outcome == "settled");
    CHECK(result.detail.empty());
    room.check_settled();
    CHECK((room.bar.number("SELECT flags FROM tapline.receipt") & settle::flag_resolved) != 0);
}

TEST_CASE("retry never charges what only an operator may") {
    QuarantineRoom room;
    const auto id = room.keep("legacy_status", Text{"confirmed"});
    CHECK(settle::retry_quarantined(room.session, id, word).code == "legacy_confirmed_missing");
    CHECK(room.bar.number("SELECT count(*) FROM pours") == 0);
    CHECK(room.bar.number("SELECT count(*) FROM tapline.release") == 0);
}

TEST_CASE("a volume is never made up") {
    QuarantineRoom room;
    const auto id = room.keep("volume_ml", Text{"much"});
    const auto result = test::resolve_quarantined(room.session, id, {}, word);
    CHECK(result.outcome == "waiting");
    CHECK(result.code == "volume_not_integer");
    CHECK(room.bar.number("SELECT count(*) FROM tapline.quarantine") == 1);
}

TEST_CASE("a mistyped replacement doesn't become the cause for which a pour waits") {
    QuarantineRoom room;
    const auto id = room.keep("card_uid", Text{"DEADBEEF"});
    settle::Override instead;
    instead.tap_id = -1;
    CHECK(test::resolve_quarantined(room.session, id, instead, word).code == "tap_out_of_range");
    CHECK(settle::find_quarantined(room.session, id).code == "unknown_card");
}

TEST_CASE("a conflict that is another pour gets an id of its own") {
    QuarantineRoom room;
    room.journal.add(pour(1, "a", 1'000));
    room.journal.add(pour(2, "a", 500));
    REQUIRE(ack(send(room.settler, "tap-1", room.journal.all())).quarantined.size() == 1);
    const auto id = room.bar.number("SELECT quarantine_id FROM tapline.quarantine");
    CHECK(settle::retry_quarantined(room.session, id, word).code == "conflict");
    CHECK(test::resolve_quarantined(room.session, id, {}, word).outcome == "settled");
    CHECK(room.bar.number("SELECT count(*) FROM pours") == 2);
    CHECK(room.bar.balance_cents(1) == 10'000 - 450 - 225);
}

TEST_CASE("a row settled from quarantine doesn't come back with a later epoch") {
    QuarantineRoom room;
    const auto id = room.keep("client_tx_id", {});
    CHECK(test::resolve_quarantined(room.session, id, {}, word).outcome == "settled");
    room.session.run(
        "INSERT INTO tapline.cursor (journal_id, epoch) SELECT journal_id, 2 FROM tapline.journal"
    );
    auto batch = room.journal.all();
    batch.epoch = 2;
    std::ignore = ack(send(room.settler, "tap-1", batch));
    CHECK(room.bar.number("SELECT count(*) FROM tapline.quarantine") == 0);
    CHECK(room.bar.number("SELECT count(*) FROM pours") == 1);
}

TEST_CASE("a pour charged to the operator's card is no conflict when its row comes again") {
    QuarantineRoom room;
    settle::Override instead;
    instead.card_uid = "8c5efc0c";
    const auto id = room.keep("card_uid", Text{"ffffffff"});
    CHECK(test::resolve_quarantined(room.session, id, instead, word).outcome == "settled");
    room.session.run(
        "INSERT INTO tapline.cursor (journal_id, epoch) SELECT journal_id, 2 FROM tapline.journal"
    );
    auto batch = room.journal.all();
    batch.epoch = 2;
    CHECK(ack(send(room.settler, "tap-1", batch)).quarantined.empty());
    CHECK(room.bar.number("SELECT count(*) FROM pours") == 1);
}

TEST_CASE("a dismissed pour is kept, charged to nobody, and told to its journal") {
    QuarantineRoom room;
    const auto id = room.keep("volume_ml", std::int64_t{-1});
    CHECK(settle::dismiss_quarantined(room.session, id, word).outcome == "dismissed");
    CHECK(room.bar.text("SELECT state FROM tapline.quarantine") == "dismissed");
    CHECK(room.bar.text("SELECT outcome FROM tapline.release") == "dismissed");
    CHECK(code_of([&] { settle::retry_quarantined(room.session, id, word); }) == "dismissed");
    CHECK(settle::list_quarantine(room.session, {}).empty());
    CHECK(settle::find_quarantined(room.session, id).state == "dismissed");
    CHECK(settle::decisions_on(room.session, id).at(0).reason == "guest asked");
}

TEST_CASE("nothing is dismissed in production, and a database that doesn't say is production") {
    QuarantineRoom room;
    const auto id = room.keep("volume_ml", std::int64_t{-1});
    SECTION("said") {
        room.session.run("UPDATE tapline.setting SET value = 'production'");
    }
    SECTION("not said") {
        room.session.run("DELETE FROM tapline.setting");
        room.session.run("ALTER ROLE ALL RESET tapline.environment");
    }
    CHECK(code_of([&] { settle::dismiss_quarantined(room.session, id, word); }) == "production");
    CHECK(room.bar.text("SELECT state FROM tapline.quarantine") == "waiting");
    room.session.run("ALTER ROLE ALL SET tapline.environment = 'dev'");
}

TEST_CASE("a row that PostgreSQL refuses stays, with the SQLSTATE as its code") {
    QuarantineRoom room;
    const auto id = room.keep("card_uid", Text{"ffffffff"});
    room.bar.card("ffffffff", 1);
    room.session.run("ALTER TABLE pours ADD CONSTRAINT planted CHECK (volume_ml < 10)");
    CHECK(settle::retry_quarantined(room.session, id, word).code == "settle_error/23514");
    CHECK(room.bar.text("SELECT code FROM tapline.quarantine") == "settle_error/23514");
    room.session.run("ALTER TABLE pours DROP CONSTRAINT planted");
    CHECK(settle::retry_quarantined(room.session, id, word).outcome == "settled");
    room.check_settled();
}

TEST_CASE("a cut row is only settled by an operator's word") {
    QuarantineRoom room;
    room.journal.add(pour(1, "a", 1'000));
    auto batch = room.journal.all();
    batch.truncated = true;
    REQUIRE(ack(send(room.settler, "tap-1", batch)).quarantined.size() == 1);
    const auto id = room.bar.number("SELECT quarantine_id FROM tapline.quarantine");
    CHECK(settle::retry_quarantined(room.session, id, word).code == "row_too_large");
    CHECK(test::resolve_quarantined(room.session, id, {}, word).outcome == "settled");
}

TEST_CASE("the list filters by code and journal and pages by id") {
    QuarantineRoom room;
    for (Seq seq = 1; seq <= 5; ++seq) {
        auto row = pour(seq, fmt::format("id-{}", seq), 100);
        set(row, "card_uid", seq % 2 == 0 ? Value(Text{"nobody"}) : Value());
        room.journal.add(row);
    }
    REQUIRE(ack(send(room.settler, "tap-1", room.journal.all())).quarantined.size() == 5);
    settle::QuarantineFilter filter;
    CHECK(settle::list_quarantine(room.session, filter).size() == 5);
    filter.code = "unknown_card";
    CHECK(settle::list_quarantine(room.session, filter).size() == 2);
    filter.journal_id = journal_id(2);
    CHECK(settle::list_quarantine(room.session, filter).empty());
    filter = {};
    filter.limit = 2;
    const auto page = settle::list_quarantine(room.session, filter);
    REQUIRE(page.size() == 2);
    filter.after_id = page.back().id;
    filter.limit = 10;
    CHECK(settle::list_quarantine(room.session, filter).size() == 3);
    CHECK(wire::decode_row(page.front().raw) == room.journal.rows().front());
    filter = {};
    filter.newest_first = true;
    filter.limit = 1;
    const auto newest = settle::list_quarantine(room.session, filter);
    REQUIRE(newest.size() == 1);
    CHECK(wire::decode_row(newest.front().raw) == room.journal.rows().back());
}

TEST_CASE("what a salvage found under a second id isn't charged again") {
    QuarantineRoom room;
    auto settled = pour(1, "a", 1'000);
    room.journal.add(settled);
    CHECK(ack(send(room.settler, "tap-1", room.journal.all())).quarantined.empty());
    const auto balance = room.bar.balance_cents(1);
    const auto& id = std::get<Text>(*settled.find("client_tx_id")).bytes;
    auto twin = settled;
    twin.seq = 2;
    set(twin, "client_tx_id", Text{"one bit of " + id});
    set(twin, "salvage", Text{R"({"why": "no index entry", "id_in_index": ")" + id + R"("})"});
    room.journal.add(twin);
    CHECK(ack(send(room.settler, "tap-1", room.journal.all())).quarantined.size() == 1);
    const auto waiting = room.bar.number("SELECT quarantine_id FROM tapline.quarantine");
    CHECK(code_of([&] {
              static_cast<void>(test::resolve_quarantined(room.session, waiting, {}, word));
          }) == "settled_already");
    CHECK(room.bar.number("SELECT count(*) FROM tapline.quarantine") == 1);
    CHECK(room.bar.balance_cents(1) == balance);
    CHECK(settle::write_off_quarantined(room.session, waiting, word).keg_id.empty());
    CHECK(room.bar.keg_volume_ml(1) == 49'000);
}

TEST_CASE("A named guest pays for a card that nobody held", "[quarantine]") {
    QuarantineRoom room;
    room.bar.card("ffffffff", std::nullopt);
    const auto id = room.keep("card_uid", Text{"ffffffff"});
    settle::Override instead;
    instead.given.guest_id = guest_id(9);
    CHECK(test::resolve_quarantined(room.session, id, instead, word).code == "unknown_guest");
    CHECK(room.bar.quarantined_code() == "card_without_guest");
    instead.given.guest_id = guest_id(1);
    CHECK(test::resolve_quarantined(room.session, id, instead, word).amount_cents == 450);
    room.check_settled();
}

TEST_CASE("A conflict that is also in doubt can be resolved by a candidate", "[quarantine]") {
    QuarantineRoom room;
    room.journal.add(pour(1, "a", 200));
    CHECK(ack(send(room.settler, "tap-1", room.journal.all())).quarantined.empty());
    room.bar.keg(2, 50'000, 450);
    room.session.query("UPDATE taps SET keg_id = $1", keg_id(2));
    auto undated = pour(2, "a", 1'000);
    set(undated, "recorded_at", {});
    room.journal.add(undated);
    REQUIRE(ack(send(room.settler, "tap-1", room.journal.all())).quarantined.size() == 1);
    CHECK(test::resolve_quarantined(room.session, 1, {}, word).code == "assignment_uncertain");
    const auto candidates = settle::candidates_of(room.session, 1);
    REQUIRE(candidates.size() == 2);
    settle::Override instead;
    instead.given = candidates.front().assignment();
    CHECK(test::resolve_quarantined(room.session, 1, instead, word).keg_id == keg_id(1));
}

TEST_CASE("A write-off deducts the beer once, from the keg of its time", "[quarantine]") {
    QuarantineRoom room;
    room.session.run("UPDATE tapline.setting SET value = 'production' WHERE key = 'environment'");
    const auto id = room.keep("card_uid", GENERATE(Value{Text{"ffffffff"}}, Value{}));
    room.bar.keg(2, 50'000, 450);
    room.session.query("UPDATE taps SET keg_id = $1", keg_id(2));
    CHECK(settle::write_off_quarantined(room.session, id, word).outcome == "written_off");
    CHECK(code_of([&] { settle::write_off_quarantined(room.session, id, word); }) == "dismissed");
    const auto answer = ack(send(room.settler, "tap-1", room.journal.all()));
    CHECK(answer.released.at(0).outcome == "dismissed");
    CHECK(room.bar.keg_volume_ml(1) == 49'000);
    CHECK(room.bar.keg_volume_ml(2) == 50'000);
    CHECK(room.bar.balance_cents(1) == 10'000);
    CHECK(
        room.bar.text("SELECT who || ': ' || reason FROM tapline.write_off") == "anna: guest asked"
    );
}

TEST_CASE("A write-off never guesses between kegs", "[quarantine]") {
    QuarantineRoom room;
    room.bar.keg(2, 50'000, 450);
    room.session.query("UPDATE taps SET keg_id = $1", keg_id(2));
    const auto id = room.keep("recorded_at", {});
    const auto write_off = [&](const std::string& keg) {
        return code_of([&] {
            settle::write_off_quarantined(room.session, id, word, {.keg_id = keg});
        });
    };
    CHECK(write_off("") == "keg_uncertain");
    CHECK(write_off("no key") == "unknown_keg");
    CHECK(write_off(keg_id(9)) == "unknown_keg");
    CHECK(write_off(keg_id(1)).empty());
    CHECK(room.bar.keg_volume_ml(1) == 49'000);
}

TEST_CASE("A pour without a usable volume or tap can be written off", "[quarantine]") {
    QuarantineRoom room;
    const auto id = room.keep(GENERATE(as<std::string>{}, "volume_ml", "tap_id"), Text{"x"});
    const bool names_values = GENERATE(false, true);
    const settle::WriteOffOptions named{.volume_ml = 300, .keg_id = keg_id(1)};
    settle::write_off_quarantined(
        room.session, id, word, names_values ? named : settle::WriteOffOptions{}
    );
    CHECK(settle::list_quarantine(room.session, {}).empty());
    CHECK(room.bar.keg_volume_ml(1) == (names_values ? 49'700 : 50'000));
}

}  // namespace tapline::test
