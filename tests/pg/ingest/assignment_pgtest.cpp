// A pour is charged only if its payer, keg and price are certain throughout its interval.
#include <utility>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/db/settling_rules/history_triggers.hpp"
#include "central/ingest/settle/group.hpp"
#include "central/ingest/settle/quarantine/quarantine.hpp"
#include "central/ingest/settle/times/history.hpp"
#include "common/system/clock.hpp"
#include "tests/pg/ingest/later_bar.hpp"
#include "tests/support/pg_cluster.hpp"
#include "tests/support/resolve.hpp"

namespace tapline::test {

namespace {

/// Times are seconds after 18:00. Guest 1 has the card, and a pour is one litre in four seconds.
struct AssignmentFixture {
    static constexpr std::int64_t start_ms = 1'795'197'600'000;

    TestDatabase database;
    pg::Session session = database.connect();
    Bar bar{session};
    LaterBar backend{session};
    FakeJournal journal{1};
    settle::GroupOptions options;
    std::vector<wire::Boot> boots;
    wire::ClockSample sample;
    Seq sent = 0;

    explicit AssignmentFixture(const std::string& revision = "0001") {
        session.run("SET search_path = public");
        furnish(bar);
        bar.guest(2, 10'000);
        bar.keg(2, 50'000, 1'400);
        if (revision != "0001") {
            raise_bar(session, revision);
        }
        journal.hello(session);
    }

    static std::string at(int second) {
        return fmt::format("2026-11-20T18:{:02}:{:02}Z", second / 60, second % 60);
    }

    void change(const std::string& sql, int second, int commit_after_s = 0) {
        session.run(sql);
        for (const char* table : {"card_guest", "tap_keg", "price"}) {
            session.query(
                fmt::format(
                    "UPDATE tapline.{}_history SET changed_at = $1, visible_at = $2 WHERE "
                    "changed_at > now() - interval '1 hour'",
                    table
                ),
                at(second),
                at(second + commit_after_s)
            );
        }
    }

    void hand_card_on(int second) {
        change(fmt::format("UPDATE cards SET guest_id = '{}'", guest_id(2)), second);
    }

    void swap_keg(int second) {
        change(fmt::format("UPDATE taps SET keg_id = '{}'", keg_id(2)), second);
    }

    void record(int second, Value tap_cents = {}) {
        const Seq seq = std::ssize(journal.rows()) + 1;
        RawPour row = pour(seq, fmt::format("pour-{}", seq), 1'000);
        set(row, "recorded_at", Text{at(second + 4)});
        set(row, "price_cents", std::move(tap_cents));
        journal.add(std::move(row));
    }

    /// Records a pour, and sends it in one batch with those that are still unsent.
    void deliver(int second, Value tap_cents = {}, int arrival_s = 3'000) {
        record(second, std::move(tap_cents));
        send_through(std::ssize(journal.rows()), arrival_s);
    }

    void send_through(Seq last, int arrival_s = 3'000) {
        wire::Batch batch = journal.batch(std::exchange(sent, last) + 1, last);
        batch.boots = boots;
        batch.clock = sample;
        const auto prepared =
            settle::prepare("tap-1", batch, (start_ms / 1'000 + arrival_s) * 1'000'000);
        static_cast<void>(ack(settle::settle_group(session, {&prepared.value()}, options).at(0)));
    }

    /// Guest, keg, amount, basis and flags of each receipt.
    std::string charges() {
        return bar.text(
            "SELECT string_agg(concat_ws(' ', right(guest_id::text, 1), right(keg_id::text, 1), "
            "amount, basis, nullif(flags, 0)), ', ' ORDER BY seq) FROM tapline.receipt"
        );
    }

    std::string resolve(const settle::Assignment& given) {
        settle::Override instead;
        instead.given = given;
        const auto result = test::resolve_quarantined(session, 1, instead, {"tester", "asked"});
        return result.code.empty() ? result.outcome : result.code;
    }
};

}  // namespace

TEST_CASE("An undated pour waits with its candidates until one is chosen", "[assignment]") {
    AssignmentFixture f;
    f.hand_card_on(100);
    f.swap_keg(200);
    f.deliver(10);
    CHECK(f.bar.quarantined_code() == "assignment_uncertain");
    CHECK(settle::retry_quarantined(f.session, 1, {"tester", "again"}).outcome == "waiting");
    CHECK(f.resolve({}) == "assignment_uncertain");
    CHECK(f.resolve({guest_id(2)}) == "assignment_uncertain");
    CHECK(f.resolve({guest_id(9)}) == "unknown_guest");
    CHECK(f.resolve({"not a key"}) == "unknown_guest");
    const auto candidates = settle::candidates_of(f.session, 1);
    REQUIRE(candidates.size() == 3);
    CHECK(f.resolve(candidates[1].assignment()) == "settled");
    CHECK(f.charges() == "2 1 4.50 by_operator 1024");
}

TEST_CASE("A late pour waits if a change of its card may not have been recorded", "[assignment]") {
    AssignmentFixture f;
    f.boots = {{"boot", 1, true, {}}};
    const std::string hand_over = fmt::format("UPDATE cards SET guest_id = '{}'", guest_id(2));
    const auto run_unrecorded = [&](bool is_checked_meanwhile) {
        f.session.run("ALTER TABLE cards DISABLE TRIGGER USER; " + hand_over);
        if (is_checked_meanwhile) {
            bar::store_history_lapses(f.session);
        }
        f.session.run("ALTER TABLE cards ENABLE TRIGGER USER");
    };
    SECTION("the trigger is disabled, and no check has run") {
        f.session.run("ALTER TABLE cards DISABLE TRIGGER USER; " + hand_over);
    }
    SECTION("it fires only on a replica") {
        f.session.run(
            "ALTER TABLE cards ENABLE REPLICA TRIGGER tapline_note_card_guest; " + hand_over
        );
    }
    SECTION("it is dropped") {
        f.session.run("DROP TRIGGER tapline_note_card_guest ON cards; " + hand_over);
    }
    SECTION("it is back") {
        run_unrecorded(true);
        bar::store_history_lapses(f.session);
    }
    SECTION("it was off only between two checks") {
        bar::store_history_lapses(f.session);
        run_unrecorded(false);
        if (GENERATE(false, true)) {
            bar::store_history_lapses(f.session);
        }
    }
    f.deliver(10);
    CHECK(f.bar.quarantined_code() == "history_lapse");
    CHECK(settle::retry_quarantined(f.session, 1, {"tester", "again"}).outcome == "waiting");
    CHECK(settle::candidates_of(f.session, 1).empty());
    CHECK(f.resolve({.keg_id = keg_id(1)}) == "history_lapse");
    CHECK(f.resolve({guest_id(1)}) == "settled");
    CHECK(f.charges() == "1 1 4.50 by_operator 1024");
}

TEST_CASE("Only a pour from before the end of a lapse is a guess", "[assignment]") {
    AssignmentFixture f;
    f.boots = {{"boot", 1, true, {}}};
    f.options.guess_uncertain = true;
    const std::string table = GENERATE("taps", "beverages");
    f.session.run("ALTER TABLE " + table + " DISABLE TRIGGER USER");
    bar::store_history_lapses(f.session);
    f.session.run("ALTER TABLE " + table + " ENABLE TRIGGER USER");
    bar::store_history_lapses(f.session);
    f.session.query(
        "UPDATE tapline.history_watch SET unrecorded_until = $1 WHERE unrecorded_until IS NOT NULL",
        f.at(100)
    );
    bar::store_history_lapses(f.session);
    f.deliver(99);
    f.deliver(101);
    CHECK(f.charges() == "1 1 4.50 guessed 32, 1 1 4.50 unchanged");
}

TEST_CASE("A prompt pour settles while history isn't recorded", "[assignment]") {
    AssignmentFixture f;
    f.boots = {{"boot", 1, true, {}}};
    f.session.run("ALTER TABLE cards DISABLE TRIGGER USER");
    // It is dated and received in the future, so that it stays prompt however slow this test is.
    const UtcTime soon = system_clock().now_utc() + std::chrono::hours(1);
    RawPour row = pour(1, "prompt", 1'000);
    set(row, "recorded_at", Text{format_utc(soon)});
    set(row, "price_cents", {});
    f.journal.add(std::move(row));
    f.send_through(1, static_cast<int>((soon.time_since_epoch().count() - f.start_ms) / 1'000 + 1));
    CHECK(f.charges() == "1 1 4.50 unchanged");
}

TEST_CASE("A migration or a restore that rewrites the triggers is no lapse", "[assignment]") {
    AssignmentFixture f;
    bar::store_history_lapses(f.session);
    f.session.run("ALTER TABLE cards DISABLE TRIGGER USER; ALTER TABLE cards ENABLE TRIGGER USER");
    SECTION("a revision has run") {
        f.session.run(
            "INSERT INTO tapline.revision_log (lineage, revision_id, action, outcome, heads_after, "
            "duration_ms, system_user_name) VALUES ('app', 'backfill', 'upgrade', 'done', '{}', 1, "
            "'anna')"
        );
    }
    SECTION("the stored rows are copies") {
        f.session.run("UPDATE tapline.history_watch SET subject = subject");
    }
    f.deliver(10);
    bar::store_history_lapses(f.session);
    f.deliver(20);
    CHECK(f.charges() == "1 1 4.50 unchanged, 1 1 4.50 unchanged");
}

TEST_CASE("The guess setting charges the latest candidate and flags it", "[assignment]") {
    AssignmentFixture f;
    f.options.guess_uncertain = true;
    f.deliver(5);
    f.hand_card_on(100);
    f.deliver(10);
    CHECK(f.charges() == "1 1 4.50 unchanged, 2 1 4.50 guessed 32");
}

TEST_CASE("Only a change within the interval makes a dated pour wait", "[assignment]") {
    AssignmentFixture f;
    f.boots = {{"boot", 1, true, {}}};
    f.hand_card_on(100);
    f.swap_keg(102);
    f.deliver(99);
    f.deliver(100);
    f.deliver(101);
    CHECK(f.charges() == "1 1 4.50 unchanged, 2 1 4.50 unchanged");
    CHECK(settle::candidates_of(f.session, 1).size() == 2);
    CHECK(f.bar.text("SELECT max(latest_at - earliest_at) FROM tapline.receipt") == "00:00:00.2");
}

TEST_CASE("A card that was only returned leaves one candidate", "[assignment]") {
    AssignmentFixture f;
    f.change("UPDATE cards SET guest_id = NULL", 100);
    f.deliver(10);
    CHECK(f.charges() == "1 1 4.50 only_candidate");
}

TEST_CASE("The tap's amount singles out a keg, unless it is the tap's default", "[assignment]") {
    AssignmentFixture f;
    f.change("UPDATE beverages SET sell_price_per_liter = 15 WHERE name = 'beer 2'", 1);
    f.swap_keg(100);
    f.deliver(10, std::int64_t{1'000});
    f.deliver(20, std::int64_t{2'000});
    f.deliver(30, std::int64_t{1'500});
    CHECK(f.charges() == "1 1 4.50 tap_price, 1 2 15.00 tap_price");
    CHECK(f.bar.quarantined_code() == "assignment_uncertain");
}

TEST_CASE("An uncommitted price casts doubt on the price alone", "[assignment]") {
    AssignmentFixture f;
    f.boots = {{"boot", 1, true, {}}};
    f.change("UPDATE beverages SET sell_price_per_liter = 19", 10, 100);
    f.hand_card_on(20);
    f.deliver(30, std::int64_t{450});
    f.deliver(40);
    f.deliver(111);
    CHECK(f.charges() == "2 1 4.50 tap_price, 2 1 19.00 unchanged");
    CHECK(settle::candidates_of(f.session, 1).size() == 2);
}

TEST_CASE("An uncommitted price casts doubt on a keg that came on meanwhile", "[assignment]") {
    AssignmentFixture f;
    f.boots = {{"boot", 1, true, {}}};
    for (int beer = 3, last = GENERATE(2, 9); beer <= last; ++beer) {
        f.bar.keg(beer, 50'000, 1'000 * beer);
    }
    f.change(
        "UPDATE beverages SET sell_price_per_liter = sell_price_per_liter + 1 WHERE name <> 'beer "
        "1'",
        10,
        100
    );
    f.swap_keg(20);
    f.deliver(40);
    CHECK(f.bar.quarantined_code() == "assignment_uncertain");
    CHECK(settle::candidates_of(f.session, 1).size() == 2);
}

TEST_CASE("History records the commit, and the bar can alter a table it updated", "[assignment]") {
    AssignmentFixture f;
    f.session.run(
        "BEGIN; UPDATE cards SET guest_id = NULL; UPDATE taps SET keg_id = NULL;"
        "UPDATE beverages SET sell_price_per_liter = 1; ALTER TABLE cards ADD COLUMN note text"
    );
    const std::string before_commit = f.bar.text("SELECT clock_timestamp()");
    f.session.run("COMMIT");
    for (const char* table : {"card_guest", "tap_keg", "price"}) {
        const auto sql = fmt::format(
            "SELECT bool_and($1 BETWEEN changed_at AND visible_at) FROM tapline.{}_history", table
        );
        CHECK(f.session.query(sql, before_commit)[0].boolean(0));
    }
}

TEST_CASE("Resent rows bound the next ones after the agent's notes are lost", "[assignment]") {
    AssignmentFixture f;
    f.boots = {{"boot", 1, true, {}}};
    f.deliver(1'000);
    f.boots.clear();
    f.sent = 0;
    f.deliver(10);
    CHECK(
        f.bar.text("SELECT time_quality FROM tapline.receipt WHERE seq = 2") ==
        std::string("bounded")
    );
    CHECK(f.bar.text("SELECT count(DISTINCT poured_at) FROM pours") == "1");
}

TEST_CASE("A released pour isn't dated by a clock that was never set", "[assignment]") {
    AssignmentFixture f;
    const std::int64_t agent_start_ms = AssignmentFixture::start_ms + 2'000'000;
    f.boots = {
        {"boot", 2, true, {}, {}, wire::ObservedRows{1, {}, agent_start_ms, agent_start_ms}}};
    f.hand_card_on(100);
    f.deliver(10);
    CHECK(f.resolve(settle::candidates_of(f.session, 1).at(1).assignment()) == "settled");
    CHECK(f.session.query("SELECT poured_at >= $1 FROM pours", f.at(2'000))[0].boolean(0));
}

TEST_CASE("An older agent's slow request is corrected by its faster one", "[assignment]") {
    AssignmentFixture f;
    f.boots = {{"boot", 1, false, {}}};
    f.sample = {AssignmentFixture::start_ms + 14'000, "boot"};
    f.deliver(10, {}, 1'014);
    f.hand_card_on(1'105);
    f.sample.utc_ms += 90'000;
    f.deliver(100, {}, 1'111);
    CHECK(f.charges() == "1 1 4.50 unchanged, 1 1 4.50 unchanged");
}

TEST_CASE("The previous pour bounds an undated one", "[assignment]") {
    AssignmentFixture f;
    f.hand_card_on(100);
    f.boots = {{"boot", 1, true, {}}};
    f.deliver(200);
    f.boots.clear();
    f.deliver(0);
    CHECK(f.charges() == "2 1 4.50 unchanged, 2 1 4.50 unchanged");
}

TEST_CASE("Each visit of the card is a candidate", "[assignment]") {
    AssignmentFixture f(GENERATE("0002", "0016"));
    f.backend.visit(1, 1, "8c5efc0c", AssignmentFixture::at(0), AssignmentFixture::at(100));
    f.backend.visit(2, 2, "8c5efc0c", AssignmentFixture::at(200), AssignmentFixture::at(300));
    f.deliver(10);
    const auto candidates = settle::candidates_of(f.session, 1);
    REQUIRE(candidates.size() == 2);
    CHECK(f.resolve(candidates[0].assignment()) == "settled");
    CHECK(f.bar.text("SELECT visit_id FROM pours") == visit_id(1));
}

TEST_CASE("No authorisation dates a pour, because it may be a later pour's", "[assignment]") {
    AssignmentFixture f("0016");
    f.backend.visit(1, 1, "8c5efc0c", AssignmentFixture::at(0), AssignmentFixture::at(100));
    f.backend.visit(2, 2, "8c5efc0c", AssignmentFixture::at(200));
    f.backend.authorise(2, 1, AssignmentFixture::at(210), "0.0045");
    f.deliver(10);
    CHECK(f.bar.quarantined_code() == "assignment_uncertain");
    CHECK(settle::candidates_of(f.session, 1).size() == 2);
}

TEST_CASE("Too many changes make a pour wait, but not those of other beers", "[assignment]") {
    AssignmentFixture f;
    const auto add_entries = [&f](const std::string& values, std::size_t count) {
        f.session.run(fmt::format(
            "INSERT INTO tapline.{}, '2026-11-01'::timestamptz + n * interval '1 s' FROM "
            "generate_series(1, {}) n",
            values,
            count
        ));
    };
    const auto other_price = fmt::format(
        "price_history (beverage_id, old_price_per_liter, changed_at) SELECT '{}', n", uuid(3, 2)
    );
    const auto same_keg =
        fmt::format("tap_keg_history (tap_id, old_keg_id, changed_at) SELECT 1, '{}'", keg_id(1));
    add_entries(other_price, 300);
    add_entries(same_keg, settle::max_changes_per_pour);
    f.deliver(10);
    CHECK(f.charges() == "1 1 4.50 unchanged");
    add_entries(same_keg, GENERATE(std::size_t{1}, std::size_t{settle::max_history_entries}));
    f.deliver(20);
    CHECK(f.bar.quarantined_code() == "assignment_uncertain");
    CHECK(f.resolve(settle::candidates_of(f.session, 1).at(0).assignment()) == "settled");
}

}  // namespace tapline::test
