// After a restore, a pour is charged as it was the first time, as people have answered, or waits.
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/ingest/fleet/epochs.hpp"
#include "central/ingest/settle/group.hpp"
#include "central/ingest/settle/quarantine/lost_entries.hpp"
#include "central/ingest/settle/quarantine/quarantine.hpp"
#include "central/ingest/settle/quarantine/quarantine_estimate.hpp"
#include "central/ingest/settle/recovery/gap_close.hpp"
#include "common/error.hpp"
#include "common/system/clock.hpp"
#include "tests/pg/ingest/bar.hpp"
#include "tests/pg/ingest/later_bar.hpp"
#include "tests/support/pg_cluster.hpp"
#include "tests/support/resolve.hpp"

namespace tapline::test {

namespace {

/// In the backup, guest 1 has the card and keg 1 is on the tap. The lost pour is a litre at 14.00
/// for guest 2 from keg 2.
struct RestoreFixture {
    TestDatabase live;
    TestDatabase backup{TestDatabase::Schema::empty};
    pg::Session session = live.connect();
    Bar bar{session};
    FakeJournal journal{1};
    FakeJournal other{2, "tap-2"};
    settle::OperatorWord anna{"anna", "entered again"};

    RestoreFixture() {
        furnish(bar);
        session.run("UPDATE cards SET created_at = '2026-01-01'");
        journal.hello(session);
        other.hello(session);
        session.run("UPDATE tapline.journal SET reported_at = now() - interval '3 hours'");
    }

    void copy(const TestDatabase& from, const TestDatabase& to) {
        session = PgCluster::shared().connect("postgres");
        session.run(fmt::format("DROP DATABASE {} WITH (FORCE)", to.name()));
        session.run(create_database(to.name(), from.name()));
        session = live.connect();
        tapline::bar::forget_rules();
    }

    void take_backup() { copy(live, backup); }

    void restore() { copy(backup, live); }

    void add_guest_and_keg() {
        bar.guest(2, 10'000);
        bar.keg(2, 50'000, 1'400);
    }

    /// Without its history, the change applies to pours of any time.
    void hand_over() {
        session.query("UPDATE cards SET guest_id = $1::uuid", guest_id(2));
        session.query("UPDATE taps SET keg_id = $1::uuid", keg_id(2));
        session.run("DELETE FROM tapline.card_guest_history; DELETE FROM tapline.tap_keg_history");
    }

    static wire::Batch add_pour(FakeJournal& to, int minutes_ago, const char* card = "8c5efc0c") {
        const auto seq = static_cast<Seq>(to.rows().size()) + 1;
        RawPour row = pour(seq, fmt::format("{}-{}", to.controller(), seq), 1'000);
        const auto time = system_clock().now_utc() - std::chrono::minutes(minutes_ago);
        set(row, "recorded_at", Text{format_utc(time)});
        set(row, "card_uid", Text{card});
        set(row, "price_cents", std::monostate{});
        to.add(std::move(row));
        return to.batch(seq, seq);
    }

    settle::Outcome deliver(const wire::Batch& batch, bool row_by_row = false) {
        const std::chrono::microseconds now = system_clock().now_utc().time_since_epoch();
        const FakeJournal& sender = batch.journal_id == journal.id() ? journal : other;
        const auto prepared = settle::prepare(sender.controller(), batch, now.count()).value();
        return row_by_row ? settle::settle_one_by_one(session, prepared, {})
                          : settle::settle_group(session, {&prepared}, {}).front();
    }

    /// Returns the batch as an agent would resend it after this ack.
    wire::Batch acknowledged(wire::Batch batch) {
        batch.evidence = ack(deliver(batch)).evidence;
        batch.acked_before = batch.last_seq;
        return batch;
    }

    wire::Batch pour_after_backup() {
        add_guest_and_keg();
        take_backup();
        hand_over();
        return acknowledged(add_pour(journal, 60));
    }

    wire::HelloReply say_hello(const FakeJournal& from, Seq acked) {
        wire::Hello message = from.hello_message();
        message.acked_through = acked;
        message.acked_hash = from.hash_at(acked);
        return fleet::hello(session, from.controller(), message).value();
    }

    std::string flags(const FakeJournal& of, Seq seq = 1) {
        return bar.text(fmt::format(
            "SELECT tapline.flag_names(flags) FROM tapline.receipt"
            " WHERE journal_id = '{}' AND seq = {}",
            of.id(),
            seq
        ));
    }

    std::vector<settle::Gap> gaps() {
        return settle::list_gaps(session, settle::GapFilter::unseen);
    }

    /// Each change happened between these numbers of minutes ago.
    std::vector<settle::Lapse> close_gap(
        const std::vector<std::pair<int, int>>& spans = {}, std::vector<settle::Lapse> unknown = {}
    ) {
        const auto& rules = *tapline::bar::choose_rules(session).rules;
        const auto review = settle::review_gap(session, rules);
        settle::GapAnswers answers{{}, std::move(unknown), "anna"};
        constexpr std::int64_t minute_us = 60'000'000;
        const std::int64_t now_us = review.period.until_us;
        for (const auto& [from, until] : spans) {
            answers.times.emplace_back(settle::Interval{
                now_us - (from * minute_us), now_us - (until * minute_us)});
        }
        REQUIRE(answers.times.size() <= review.changes.size());
        answers.times.resize(review.changes.size());
        for (const auto& lost : settle::list_lost_entries(session)) {
            answers.lost_keys.insert(lost.key);
        }
        pg::Transaction transaction(session);
        auto found = settle::close_gap(session, rules, review, answers);
        transaction.commit();
        return found;
    }

    void open_gap() {
        settle::record_restore(session, bar.text("SELECT now() - interval '2 hours'"));
    }

    /// Delivers a new pour of the other tap. Returns its guest, keg and amount, or why it waits.
    std::string fate(int minutes_ago, const char* card = "8c5efc0c") {
        const wire::Batch batch = add_pour(other, minutes_ago, card);
        const wire::Ack answer = ack(deliver(batch));
        return !answer.quarantined.empty()
                   ? answer.quarantined[0].code
                   : bar.text(fmt::format(
                         "SELECT concat_ws(' ', right(guest_id::text, 1), right(keg_id::text, 1), "
                         "amount_charged) FROM pours WHERE client_tx_id = 'tap-2-{}'",
                         batch.last_seq
                     ));
    }

    std::int64_t waiting_id() { return bar.number("SELECT quarantine_id FROM tapline.quarantine"); }

    settle::MoveResult retry() { return settle::retry_quarantined(session, waiting_id(), anna); }

    void check_first_charge() {
        CHECK(bar.balance_cents(1) == 10'000);
        CHECK(bar.balance_cents(2) == 8'600);
        CHECK(bar.keg_volume_ml(1) == 50'000);
        CHECK(bar.keg_volume_ml(2) == 49'000);
    }
};

}  // namespace

TEST_CASE_METHOD(RestoreFixture, "A pour keeps its charge through two restores", "[resend]") {
    wire::Batch batch = pour_after_backup();
    CHECK(flags(journal) == "{}");
    CHECK(gaps().empty());
    for (const bool row_by_row : {true, false}) {
        restore();
        session.run("UPDATE beverages SET sell_price_per_liter = 1");
        session.run("DELETE FROM tapline.price_history");
        batch.evidence = ack(deliver(batch, row_by_row)).evidence;
        check_first_charge();
        CHECK(flags(journal) == "{resent}");
        REQUIRE(gaps().size() == 1);
    }
}

TEST_CASE_METHOD(RestoreFixture, "A pour stays flagged if a restore loses the block", "[resend]") {
    take_backup();
    session.run("UPDATE cards SET status = 'lost'; UPDATE guests SET is_active = false");
    const wire::Batch batch = acknowledged(add_pour(journal, 0));
    REQUIRE(flags(journal) == "{inactive_card,inactive_guest}");
    restore();
    acknowledged(batch);
    CHECK(flags(journal) == "{inactive_card,inactive_guest,resent}");
}

TEST_CASE_METHOD(RestoreFixture, "A resent pour keeps its warning through quarantine", "[resend]") {
    take_backup();
    add_guest_and_keg();
    hand_over();
    session.run("UPDATE cards SET status = 'lost'");
    const wire::Batch batch = acknowledged(add_pour(journal, 0));
    restore();
    REQUIRE(ack(deliver(batch)).quarantined.size() == 1);
    add_guest_and_keg();
    const bool resolves = GENERATE(true, false);
    const auto result =
        resolves ? test::resolve_quarantined(session, waiting_id(), {}, anna) : retry();
    REQUIRE(result.outcome == "settled");
    CHECK(
        flags(journal) == (resolves ? "{inactive_card,resolved,resent}" : "{inactive_card,resent}")
    );
}

TEST_CASE_METHOD(RestoreFixture, "A repeated ack carries the same evidence", "[resend]") {
    const wire::Batch first = acknowledged(add_pour(journal, 60));
    add_pour(journal, 59);
    const auto again = ack(deliver(journal.all())).evidence;
    REQUIRE(again.size() == 2);
    CHECK(again[0] == first.evidence.at(0));
}

TEST_CASE_METHOD(RestoreFixture, "A resent pour waits for its guest and keg", "[resend]") {
    take_backup();
    add_guest_and_keg();
    hand_over();
    const wire::Batch batch = acknowledged(add_pour(journal, 60));
    restore();
    CHECK(ack(deliver(batch)).quarantined.at(0).code == "unknown_guest");
    SECTION("under their old keys") {
        bar.guest(2, 10'000);
        CHECK(retry().code == "unknown_keg");
        bar.keg(2, 50'000, 100);
        CHECK(retry().outcome == "settled");
        check_first_charge();
        CHECK(flags(journal) == "{resent}");
    }
    SECTION("under new keys") {
        bar.guest(3, 10'000);
        bar.keg(3, 50'000, 100);
        settle::Override instead;
        instead.given.guest_id = guest_id(3);
        instead.keg_id = keg_id(3);
        test::resolve_quarantined(session, waiting_id(), instead, anna);
        CHECK(bar.balance_cents(3) == 8'600);
        CHECK(bar.keg_volume_ml(3) == 49'000);
    }
}

TEST_CASE_METHOD(RestoreFixture, "A resent pour waits for its visit or the mark", "[resend]") {
    add_guest_and_keg();
    raise_bar(session, "0016");
    LaterBar later(session);
    later.visit(1, 1, "8c5efc0c", "2026-01-01");
    take_backup();
    session.run("UPDATE visits SET status = 'closed', closed_at = '2026-01-02'");
    later.visit(2, 2, "8c5efc0c", "2026-01-03");
    const wire::Batch batch = acknowledged(add_pour(journal, 60));
    restore();
    CHECK(ack(deliver(batch)).quarantined.at(0).code == "unknown_visit");
    session.run("UPDATE visits SET status = 'closed', closed_at = now()");
    CHECK(retry().code == "unknown_visit");
    const bool reopened = GENERATE(true, false);
    if (reopened) {
        later.visit(3, 2, "8c5efc0c", "now");
    } else {
        close_gap();
    }
    CHECK(retry().outcome == "settled");
    CHECK(bar.balance_cents(2) == 9'550);
    CHECK(bar.text("SELECT visit_id FROM pours") == (reopened ? visit_id(3) : std::string()));
}

TEST_CASE_METHOD(RestoreFixture, "A resolved pour gets evidence with its release", "[resend]") {
    add_guest_and_keg();
    bar.card("ffffffff", std::nullopt);
    take_backup();
    wire::Batch batch = acknowledged(add_pour(journal, 60, "ffffffff"));
    CHECK(batch.evidence.empty());
    settle::Override instead;
    instead.given.guest_id = guest_id(2);
    instead.keg_id = keg_id(2);
    instead.volume_ml = GENERATE(1'000, 500);
    test::resolve_quarantined(session, waiting_id(), instead, anna);
    batch.evidence = {{1, say_hello(journal, 1).released.at(0).evidence}};
    restore();
    static_cast<void>(deliver(batch));
    if (instead.volume_ml == 500) {
        CHECK(bar.quarantined_code() == "first_volume_differs");
        CHECK(retry().code == "first_volume_differs");
        test::resolve_quarantined(session, waiting_id(), {}, anna);
    }
    check_first_charge();
}

TEST_CASE_METHOD(RestoreFixture, "A resent pour without valid evidence waits", "[resend]") {
    wire::Batch batch = pour_after_backup();
    restore();
    say_hello(journal, 1);
    CHECK(gaps().at(0).outstanding_rows == 1);
    SECTION("from an older agent") {
        batch = journal.all();
    }
    SECTION("after a backup that was older than the key") {
        session.run("UPDATE tapline.evidence_key SET secret = sha256(secret)");
    }
    batch = acknowledged(batch);
    CHECK(bar.quarantined_code() == "history_lapse");
    CHECK(gaps().at(0).missing_rows == 1);
    CHECK(gaps().at(0).outstanding_rows == 0);
    CHECK(retry().code == "history_lapse");
    CHECK_THROWS_AS(settle::write_off_quarantined(session, waiting_id(), anna), Error);
    session.query("UPDATE cards SET guest_id = $1::uuid", guest_id(2));
    session.query("UPDATE taps SET keg_id = $1::uuid", keg_id(2));
    close_gap({{90, 90}, {80, 70}});
    CHECK(retry().outcome == "settled");
    check_first_charge();
    CHECK(flags(journal) == "{resent}");
}

TEST_CASE_METHOD(
    RestoreFixture, "A closed gap charges by its answers, except within their spans", "[resend]"
) {
    add_guest_and_keg();
    const std::string revision = GENERATE("0001", "0002", "0016");
    if (revision != "0001") {
        raise_bar(session, revision);
        LaterBar(session).visit(1, 1, "8c5efc0c", "2026-01-01");
    }
    open_gap();
    CHECK(fate(150) == "history_lapse");
    CHECK(fate(0) == "history_lapse");
    if (revision != "0001") {
        session.run("UPDATE visits SET status = 'closed', closed_at = now()");
        LaterBar(session).visit(2, 2, "8c5efc0c", "now");
    }
    if (revision != "0016") {
        session.query("UPDATE cards SET guest_id = $1::uuid", guest_id(2));
    }
    session.run("UPDATE taps SET keg_id = NULL");
    session.query("UPDATE taps SET keg_id = $1::uuid", keg_id(2));
    session.run("UPDATE beverages SET sell_price_per_liter = 20 WHERE sell_price_per_liter = 14");
    CHECK(close_gap({{100, 90}, {70, 60}, {40, 30}}).empty());
    CHECK(gaps().empty());
    CHECK(fate(150) == "1 1 4.50");
    CHECK(fate(110) == "1 1 4.50");
    CHECK(fate(95) == "history_lapse");
    CHECK(fate(80) == "2 1 4.50");
    CHECK(fate(65) == "history_lapse");
    CHECK(fate(50) == "2 2 14.00");
    CHECK(fate(35) == "history_lapse");
    CHECK(fate(20) == "2 2 20.00");
}

TEST_CASE_METHOD(
    RestoreFixture, "A card that a gap lost has no holder before its handover", "[resend]"
) {
    add_guest_and_keg();
    open_gap();
    bar.card("ffffffff", 2);
    close_gap({{60, 60}}, {{"cards", "8C5EFC0C"}});
    CHECK(fate(150) == "1 1 4.50");
    CHECK(fate(150, "ffffffff") == "history_lapse");
    CHECK(fate(90, "ffffffff") == "history_lapse");
    CHECK(fate(30, "ffffffff") == "2 1 4.50");
    CHECK(fate(20) == "history_lapse");
}

TEST_CASE_METHOD(RestoreFixture, "Answers that contradict each other change nothing", "[resend]") {
    add_guest_and_keg();
    open_gap();
    session.query("UPDATE taps SET keg_id = $1::uuid", keg_id(2));
    session.query("UPDATE taps SET keg_id = $1::uuid", keg_id(1));
    CHECK_THROWS_AS(close_gap({{30, 30}, {60, 60}}), Error);
    CHECK_THROWS_AS(close_gap({{200, 200}}), Error);
    REQUIRE(gaps().size() == 1);
    close_gap({{60, 60}, {30, 30}});
    CHECK(fate(45) == "1 2 14.00");
    CHECK(fate(15) == "1 1 4.50");
}

TEST_CASE_METHOD(
    RestoreFixture, "A resent pour reveals a change that nobody entered again", "[resend]"
) {
    const bool loses_entries = GENERATE(false, true);
    if (!loses_entries) {
        add_guest_and_keg();
    }
    take_backup();
    if (loses_entries) {
        add_guest_and_keg();
    }
    hand_over();
    const wire::Batch batch = acknowledged(add_pour(journal, 60));
    restore();
    if (GENERATE(false, true)) {
        static_cast<void>(deliver(batch));
        CHECK(close_gap().size() == 2);
    } else {
        open_gap();
        close_gap();
        static_cast<void>(deliver(batch));
    }
    CHECK(fate(50) == "history_lapse");
}

TEST_CASE_METHOD(
    RestoreFixture, "Only a guest who was entered again stands for a lost one", "[resend]"
) {
    const bool is_new = GENERATE(false, true);
    if (!is_new) {
        bar.guest(3, 10'000);
    }
    session.run("UPDATE tapline.balance_change SET began_at = '2026-01-01'");
    take_backup();
    bar.guest(2, 10'000);
    session.query("UPDATE cards SET guest_id = $1::uuid", guest_id(2));
    session.run("DELETE FROM tapline.card_guest_history");
    const wire::Batch batch = acknowledged(add_pour(journal, 60));
    restore();
    static_cast<void>(deliver(batch));
    if (is_new) {
        bar.guest(3, 10'000);
    }
    session.query("UPDATE cards SET guest_id = $1::uuid", guest_id(3));
    CHECK(close_gap({{90, 90}}).empty() == is_new);
    static_cast<void>(retry());
    CHECK(bar.balance_cents(3) == (is_new ? 9'550 : 10'000));
}

TEST_CASE_METHOD(
    RestoreFixture, "A change that is entered after the review keeps a gap open", "[resend]"
) {
    add_guest_and_keg();
    open_gap();
    const auto& rules = *tapline::bar::choose_rules(session).rules;
    const auto review = settle::review_gap(session, rules);
    session.query("UPDATE cards SET guest_id = $1::uuid", guest_id(2));
    const pg::Transaction transaction(session);
    CHECK_THROWS_WITH(
        settle::close_gap(session, rules, review, {}), Catch::Contains("a change was entered")
    );
}

TEST_CASE_METHOD(RestoreFixture, "A dump that another tool has restored opens a gap", "[resend]") {
    settle::watch_for_restore(session);
    session.run("VACUUM FULL FREEZE tapline.restore_watch");
    CHECK(fate(10) == "1 1 4.50");
    SECTION("into a new database") {
        take_backup();
        restore();
    }
    SECTION("into the same one") {
        session.run("UPDATE tapline.restore_watch SET only_row = true");
    }
    CHECK(fate(5) == "history_lapse");
    settle::watch_for_restore(session);
    settle::watch_for_restore(session);
    REQUIRE(gaps().size() == 1);
    close_gap();
    CHECK(fate(0) == "1 1 4.50");
}

TEST_CASE_METHOD(
    RestoreFixture, "A brief gap holds only its minute, until a resent pour shows more", "[resend]"
) {
    take_backup();
    const wire::Batch batch = acknowledged(add_pour(journal, 60));
    restore();
    session.run(
        "INSERT INTO tapline.gap (lost_from, is_brief) VALUES (now() - interval '120.5 minutes', "
        "true)"
    );
    CHECK(fate(120) == "history_lapse");
    CHECK(fate(110) == "1 1 4.50");
    static_cast<void>(deliver(batch));
    settle::watch_for_restore(session);
    CHECK(fate(0) == "history_lapse");
}

TEST_CASE_METHOD(
    RestoreFixture, "A pour keeps its decision whichever journal brings it again", "[resend]"
) {
    add_guest_and_keg();
    static_cast<void>(deliver(add_pour(journal, 60, "ffffffff")));
    const int way = GENERATE(0, 1, 2);
    if (way == 1) {
        settle::write_off_quarantined(session, waiting_id(), anna);
    } else if (way == 2) {
        settle::Override instead;
        instead.card_uid = "8c5efc0c";
        instead.volume_ml = 500;
        test::resolve_quarantined(session, waiting_id(), instead, anna);
    }
    bar.card("ffffffff", 2);
    const std::int64_t left_ml = bar.keg_volume_ml(1);
    RawPour again = journal.rows().at(0);
    set(again, "short_id", Text{"OTHER"});
    other.add(again);
    CHECK(ack(deliver(other.batch(1, 1))).quarantined.empty());
    again.seq = 2;
    set(again, "volume_ml", std::int64_t{999});
    other.add(again);
    CHECK(ack(deliver(other.batch(2, 2))).quarantined.at(0).code == "conflict");
    CHECK(bar.balance_cents(2) == 10'000);
    CHECK(bar.keg_volume_ml(1) == left_ml);
}

TEST_CASE_METHOD(
    RestoreFixture, "An error is the pour's fault unless every pour gets it", "[resend]"
) {
    for (const std::int64_t number : {2, 3}) {
        const std::string card = fmt::format("c{}", number);
        bar.card(card, 1);
        session.query(
            "INSERT INTO tapline.sample (revision, slot, raw) VALUES ('j0001', $1::int, "
            "convert_to($2, 'UTF8'))",
            number,
            wire::encode_row(add_pour(other, 5, card.c_str()).rows.at(0))
        );
    }
    const std::string condition =
        GENERATE("NEW.volume_ml < 150", "NEW.card_uid = '8c5efc0c'", "true");
    session.run(fmt::format(
        "CREATE FUNCTION public.refuse() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN RAISE "
        "EXCEPTION 'no' USING ERRCODE = '45000'; END $$;"
        "CREATE TRIGGER refuse BEFORE INSERT ON pours FOR EACH ROW WHEN ({}) EXECUTE FUNCTION "
        "public.refuse()",
        condition
    ));
    RawPour small = pour(1, "small", 40);
    set(small, "card_uid", Text{"8c5efc0c"});
    journal.add(std::move(small));
    const wire::Batch batch = journal.all();
    if (condition == "true") {
        CHECK_THROWS_WITH(deliver(batch, true), Catch::Contains("refuse every pour"));
        CHECK(bar.number("SELECT count(*) FROM tapline.quarantine") == 0);
    } else {
        CHECK(ack(deliver(batch, true)).quarantined.at(0).code == "settle_error/45000");
    }
    CHECK(bar.balance_cents(1) == 10'000);
}

TEST_CASE_METHOD(RestoreFixture, "Devices that report the same loss share one gap", "[resend]") {
    add_pour(journal, 60);
    add_pour(other, 60);
    say_hello(journal, 1);
    const settle::Gap first = gaps().at(0);
    const bool marked = GENERATE(false, true);
    if (marked) {
        close_gap();
    }
    say_hello(journal, 1);
    say_hello(other, 1);
    const auto all = settle::list_gaps(session, settle::GapFilter::all);
    REQUIRE(all.size() == 1);
    CHECK(all[0].journals == 2);
    CHECK(all[0].lost_from == first.lost_from);
    // A later loss needs attention again.
    add_pour(journal, 1);
    say_hello(journal, 2);
    REQUIRE(gaps().size() == 1);
    CHECK(gaps()[0].id == first.id + (marked ? 1 : 0));
}

TEST_CASE_METHOD(RestoreFixture, "A new epoch that starts low is no gap", "[resend]") {
    wire::Batch batch = acknowledged(add_pour(journal, 60));
    wire::EpochRequest request;
    request.reason = "salvage";
    const auto granted = fleet::ask_epoch(session, "tap-1", journal.id(), request);
    REQUIRE(granted.value().cursor == 0);
    batch.epoch = granted.value().epoch;
    CHECK(ack(deliver(batch)).evidence == batch.evidence);
    CHECK(bar.balance_cents(1) == 9'550);
    CHECK(gaps().empty());
}

TEST_CASE_METHOD(RestoreFixture, "A rollback opens no gap and may charge again", "[resend]") {
    const bool charge_again = GENERATE(false, true);
    const wire::Batch batch = pour_after_backup();
    session.run("INSERT INTO tapline.gap (lost_from, seen_at) VALUES ('2026-01-01', '2026-01-02')");
    {
        pg::Session restored = backup.connect();
        settle::expect_resends(session, restored, charge_again);
        settle::expect_resends(session, restored, charge_again);
    }
    restore();
    say_hello(journal, 1);
    static_cast<void>(deliver(batch));
    CHECK(bar.balance_cents(1) == (charge_again ? 9'550 : 10'000));
    CHECK(bar.balance_cents(2) == (charge_again ? 10'000 : 8'600));
    CHECK(flags(journal) == "{resent}");
    CHECK(gaps().empty());
    CHECK(settle::list_gaps(session, settle::GapFilter::all).size() == 1);
}

TEST_CASE_METHOD(RestoreFixture, "Only the newest gaps are listed", "[resend]") {
    session.query(
        "INSERT INTO tapline.gap (lost_from) SELECT now() FROM generate_series(0, $1::int)",
        settle::max_listed_gaps
    );
    CHECK(std::ssize(gaps()) == settle::max_listed_gaps);
    CHECK(gaps().back().id == 2);
}

TEST_CASE_METHOD(RestoreFixture, "A hello stores the device's clock offset", "[resend]") {
    wire::Hello message = journal.hello_message();
    const auto ahead = system_clock().now_utc() + std::chrono::hours(3);
    for (const std::int64_t utc_ms : {ahead.time_since_epoch().count(), INT64_MIN}) {
        message.clock.utc_ms = utc_ms;
        REQUIRE(fleet::hello(session, "tap-1", message).has_value());
        CHECK(
            bar.number("SELECT round(max(clock_offset_ms) / 3.6e6) FROM tapline.controller") == 3
        );
    }
}

TEST_CASE_METHOD(
    RestoreFixture,
    "One decision for a lost keg and one for a lost guest settle all their pours",
    "[lost]"
) {
    take_backup();
    add_guest_and_keg();
    hand_over();
    const auto pours = GENERATE(Seq{2}, static_cast<Seq>(settle::max_replaced_pours) + 1);
    session.run("UPDATE guests SET balance = 100000; UPDATE kegs SET current_volume_ml = 900000");
    for (Seq i = 0; i < pours; ++i) {
        add_pour(journal, 60);
    }
    RawPour empty = pour(pours + 1, "empty", 0);
    set(empty, "price_cents", std::monostate{});
    journal.add(empty);
    const wire::Batch first = acknowledged(journal.batch(1, 2));
    const wire::Batch second = acknowledged(journal.batch(3, pours + 1));
    restore();
    session.run("UPDATE cards SET status = 'inactive'");
    CHECK(ack(deliver(first)).quarantined.size() == 2);
    CHECK(std::ssize(ack(deliver(second)).quarantined) == pours - 2);
    const auto lost = settle::list_lost_entries(session);
    REQUIRE(lost.size() == 2);
    CHECK(
        std::tuple(lost[0].key, lost[1].key, lost[1].amount_cents) ==
        std::tuple(keg_id(2), guest_id(2), pours * 1'400)
    );
    const std::int64_t id = lost[0].ids.front();
    CHECK(
        settle::estimate_charge(session, id, anna).amounts_cents == std::vector<std::int64_t>{1'400}
    );

    bar.guest(3, 1'000'000);
    bar.keg(3, 900'000, 9'900);
    const auto replace = [&](settle::LostKind kind, const std::string& key, bool commits = true) {
        return settle::replace_lost_entry(session, {id, kind, key}, anna, [commits](const auto&) {
            return commits;
        });
    };
    if (pours > 2) {
        CHECK(replace(settle::LostKind::keg, keg_id(3)).size() == settle::max_replaced_pours);
        CHECK(replace(settle::LostKind::keg, keg_id(3)).size() == 2);  // and the named pour
        return;
    }
    CHECK_THROWS_WITH(replace(settle::LostKind::keg, "typo"), "no keg typo is known");
    CHECK(lost[1].current_key.empty());  // guest 1 has the card only in the restored data
    session.query("UPDATE taps SET keg_id = $1::uuid", keg_id(3));
    CHECK(settle::list_lost_entries(session).front().current_key == keg_id(3));
    CHECK(replace(settle::LostKind::keg, keg_id(1)).back().result.code == "unknown_guest");
    CHECK(settle::list_lost_entries(session).front().named_key == keg_id(1));
    CHECK(replace(settle::LostKind::keg, keg_id(3)).size() == 2);
    CHECK(replace(settle::LostKind::guest, guest_id(1), false).back().amount_cents == 1'400);
    CHECK(replace(settle::LostKind::guest, guest_id(3)).size() == 2);
    CHECK(bar.balance_cents(1) == 10'000);
    CHECK(bar.balance_cents(3) == 1'000'000 - 2'800);
    CHECK(bar.keg_volume_ml(3) == 898'000);
    CHECK(flags(journal) == "{resent}");
}

TEST_CASE_METHOD(
    RestoreFixture, "A lost guest's only card stands in for an unknown one", "[lost]"
) {
    take_backup();
    add_guest_and_keg();
    bar.card("b2", 2);
    const wire::Batch batch = acknowledged(add_pour(journal, 0, "b2"));
    const bool is_handed_over = GENERATE(false, true);
    const std::int64_t first_cents = 10'000 - bar.balance_cents(2);
    restore();
    CHECK(ack(deliver(batch)).quarantined.size() == 1);
    bar.guest(3, 10'000);
    if (is_handed_over) {
        session.query("UPDATE cards SET guest_id = $1::uuid", guest_id(3));
    } else {
        bar.card("b3", 3);
    }
    session.run("UPDATE beverages SET sell_price_per_liter = sell_price_per_liter * 2");
    const settle::Replacement choice{
        settle::list_lost_entries(session).at(0).ids.at(0), settle::LostKind::guest, guest_id(3)};
    const auto agrees = [](const auto&) { return true; };
    CHECK(
        settle::replace_lost_entry(session, choice, anna, agrees).at(0).result.outcome == "settled"
    );
    CHECK(bar.balance_cents(3) == 10'000 - first_cents);
}

TEST_CASE_METHOD(
    RestoreFixture,
    "A pooled card suggests nobody for a lost guest, and a blocked choice is flagged",
    "[lost]"
) {
    session.run("SET search_path = public");
    raise_bar(session, "0016");
    take_backup();
    bar.guest(2, 10'000);
    LaterBar(session).visit(2, 2, "8c5efc0c", "2020-01-01");
    const wire::Batch batch = acknowledged(add_pour(journal, 60));
    restore();
    CHECK(ack(deliver(batch)).quarantined.size() == 1);
    bar.guest(3, 10'000);
    LaterBar(session).visit(3, 3, "8c5efc0c", "now");
    const auto lost = settle::list_lost_entries(session);
    REQUIRE(lost.size() == 1);
    CHECK(lost[0].current_key.empty());

    session.query("UPDATE guests SET is_active = false WHERE guest_id = $1::uuid", guest_id(3));
    const settle::Replacement choice{lost[0].ids.front(), settle::LostKind::guest, guest_id(3)};
    const auto agrees = [](const auto&) { return true; };
    CHECK(settle::replace_lost_entry(session, choice, anna, agrees).size() == 1);
    CHECK_THAT(flags(journal), Catch::Contains("inactive_guest"));
}

}  // namespace tapline::test
