// What central answers to a journal that says where it stands.
#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/ingest/fleet/devices/controllers.hpp"
#include "common/system/clock.hpp"
#include "tests/pg/ingest/bar.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

struct HelloRoom {
    TestDatabase database;
    pg::Session session = database.connect();
    Bar bar{session};
    FakeJournal journal{1};

    wire::Outcome<wire::HelloReply> hello(
        const wire::Hello& message, const std::string& controller = "tap-1"
    ) {
        return fleet::hello(session, controller, message);
    }

    wire::HelloReply reply(const wire::Hello& message) {
        auto outcome = hello(message);
        if (!outcome) {
            FAIL(outcome.error().code);
        }
        return outcome.value();
    }

    wire::Problem refusal(const wire::Hello& message, const std::string& controller = "tap-1") {
        return problem(hello(message, controller));
    }
};

}  // namespace

TEST_CASE("a journal never seen starts at cursor 0 and is registered once") {
    HelloRoom room;
    const auto first = room.reply(room.journal.hello_message());
    CHECK(first.cursor == 0);
    CHECK(first.hash_at_cursor == RowHash{});
    CHECK(first.central_revision == "t0027_decisions");
    CHECK(first.directives.heartbeat_s == 60);
    CHECK_FALSE(first.directives.hold);
    CHECK(first.server_utc_ms > 1'700'000'000'000);
    std::ignore = room.reply(room.journal.hello_message());
    CHECK(room.bar.number("SELECT count(*) FROM tapline.journal") == 1);
    CHECK(
        room.bar.text("SELECT status FROM tapline.controller WHERE name = 'tap-1'") == "loopback"
    );
}

TEST_CASE("hello tells the cursor and its hash, and sees a fork") {
    HelloRoom room;
    furnish(room.bar);
    room.journal.add(pour(1, "a", 100));
    room.journal.add(pour(2, "b", 100));
    room.journal.hello(room.session);
    settle::Settler settler(options_for(room.database.url()));
    wait_ready(settler);
    std::ignore = ack(send(settler, "tap-1", room.journal.all()));
    auto message = room.journal.hello_message();
    message.acked_through = 2;
    message.acked_hash = room.journal.hash_at(2);
    const auto answer = room.reply(message);
    CHECK(answer.cursor == 2);
    CHECK(answer.hash_at_cursor == room.journal.hash_at(2));
    SECTION("by another chain at the same seq") {
        message.acked_hash[0] ^= 1U;
    }
    SECTION("by a journal that ends before the cursor") {
        message.acked_through = 1;
        message.acked_hash = room.journal.hash_at(1);
        message.max_seq = 1;
    }
    const auto refused = room.refusal(message);
    CHECK(refused.status == 409);
    CHECK(refused.code == "fork");
    CHECK(refused.action == "fork");
}

TEST_CASE("hello tells whose pours are taken from this controller") {
    HelloRoom room;
    CHECK(room.reply(room.journal.hello_message()).taps.empty());
    fleet::set_taps(room.session, "tap-1", {7, 3}, "tester");
    CHECK(room.reply(room.journal.hello_message()).taps == std::vector<std::int64_t>{3, 7});
}

TEST_CASE("an evening without a clock that came alone stands after the pour before it") {
    HelloRoom room;
    furnish(room.bar);
    const SystemClock clock;
    const auto now = clock.now_utc();
    const auto add = [&](Seq seq, std::chrono::hours ago) {
        auto row = pour(seq, fmt::format("id-{}", seq), 100);
        set(row, "recorded_at", Text{format_utc(now - ago)});
        room.journal.add(row);
    };
    add(1, std::chrono::hours(2));
    add(2, std::chrono::hours(60 * 24));
    room.journal.hello(room.session);
    settle::Settler settler(options_for(room.database.url()));
    wait_ready(settler);
    auto first = room.journal.batch(1, 1);
    first.boots = {{"b1", 1, true, {}}};
    first.clock = {now.time_since_epoch().count(), "b1"};
    auto second = room.journal.batch(2, 2);
    second.boots = {{"b2", 2, false, {}}};
    second.clock = {now.time_since_epoch().count(), "b3"};
    std::ignore = ack(send(settler, "tap-1", first));
    std::ignore = ack(send(settler, "tap-1", second));
    CHECK(
        room.bar.text("SELECT string_agg(time_quality, ' ' ORDER BY seq) FROM tapline.receipt") ==
        "exact bounded"
    );
    CHECK(room.bar.number("SELECT count(DISTINCT corrected_at) FROM tapline.receipt") == 1);
}

TEST_CASE("a journal belongs to the controller that registered it") {
    HelloRoom room;
    room.journal.hello(room.session);
    const auto refused = room.refusal(room.journal.hello_message(), "tap-2");
    CHECK(refused.status == 403);
    CHECK(refused.code == "not_yours");
}

TEST_CASE("hello refuses what it can't serve") {
    HelloRoom room;
    room.journal.hello(room.session);
    auto message = room.journal.hello_message();
    SECTION("a newer wire") {
        message.protocol_min = 2;
        message.protocol_max = 3;
        CHECK(room.refusal(message).status == 426);
    }
    SECTION("an epoch that nobody granted") {
        message.epoch = 7;
        CHECK(room.refusal(message).code == "unknown_epoch");
    }
    SECTION("a journal id that is none") {
        message.journal_id = "not-a-journal-id";
        CHECK(room.refusal(message).status == 400);
    }
}

TEST_CASE("hello carries an open hold and the releases") {
    HelloRoom room;
    room.journal.hello(room.session);
    room.session.run("INSERT INTO tapline.hold (reason, opened_by) VALUES ('new schema', 'anna')");
    room.session.query(
        "INSERT INTO tapline.release (journal_id, id, epoch, seq, outcome)"
        " VALUES ($1::uuid, 1, 1, 5, 'settled')",
        room.journal.id()
    );
    const auto answer = room.reply(room.journal.hello_message());
    CHECK(answer.directives.hold);
    CHECK(answer.directives.hold_reason == "new schema");
    REQUIRE(answer.released.size() == 1);
    CHECK(answer.released[0] == wire::Released{1, 5, "settled"});
}

TEST_CASE("hello tells a fleet to come back as its journals are let in, within two minutes") {
    HelloRoom room;
    room.journal.hello(room.session);
    const auto return_s = [&room](std::int64_t journals_per_s) {
        const auto answer =
            fleet::hello(room.session, "tap-1", room.journal.hello_message(), journals_per_s);
        return answer.value().directives.return_s;
    };
    CHECK(return_s(50) == 0);
    room.session.run(
        "INSERT INTO tapline.journal (journal_id, controller)"
        " SELECT gen_random_uuid(), 'tap-1' FROM generate_series(1, 499); ANALYZE tapline.journal"
    );
    CHECK(return_s(50) == 10);
    CHECK(return_s(10) == 50);
    CHECK(return_s(1) == 120);
    CHECK(return_s(0) == 10);
}

}  // namespace tapline::test
