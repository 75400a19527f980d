// A heartbeat must tell and store exactly what the full hello would.
#include <functional>
#include <set>

#include <boost/asio/awaitable.hpp>
#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/ingest/fleet/devices/admission.hpp"
#include "central/ingest/fleet/hello_responder.hpp"
#include "tests/pg/ingest/bar.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

/// The journal has said hello often enough for its next one to be a heartbeat.
struct HeartbeatFixture {
    struct ShiftedClock final : Clock {
        std::chrono::minutes shift{0};

        [[nodiscard]] UtcTime now_utc() const override { return system_clock().now_utc(); }

        [[nodiscard]] MonoTime now_mono() const override { return MonoTime(shift); }

        [[nodiscard]] Sleep sleep(std::chrono::milliseconds) override { co_return; }
    };

    TestDatabase database;
    pg::Session session = database.connect();
    Bar bar{session};
    FakeJournal journal{1};
    ShiftedClock clock;
    fleet::HelloResponder responder{clock};
    fleet::HelloRequest request{journal.hello_message(), 50};
    fleet::ServedTrust served;

    HeartbeatFixture() {
        request.hello.user_revisions.emplace();
        request.hello.clock = {1'795'197'600'000, "boot"};
        full();
        full();
        REQUIRE(heartbeat());
    }

    wire::HelloReply full() { return responder.answer(session, request, served).value(); }

    std::optional<wire::HelloReply> heartbeat() {
        return responder.answer_heartbeats(session, {request}, served).front();
    }

    /// Times are reduced to whether they are later than `since`.
    std::string stored(const std::string& since) {
        return bar.text(fmt::format(
            R"sql(SELECT jsonb_build_array(
    to_jsonb(c) - 'last_seen' - 'clock_offset_ms', c.last_seen > '{0}', c.clock_offset_ms / 3600000,
    to_jsonb(j) - 'reported_at' - 'hellos', j.reported_at > '{0}', to_jsonb(s) - 'last_seen', s.last_seen > '{0}',
    to_jsonb(r) - 'reported_at', r.reported_at > '{0}')
FROM tapline.controller c, tapline.journal j, tapline.journal_side s, tapline.journal_report r)sql",
            since
        ));
    }

    std::set<std::string> tables_read_by(const std::function<void()>& work) {
        session.run("SELECT pg_stat_force_next_flush()");
        session.run("SELECT pg_stat_reset()");
        work();
        session.run("SELECT pg_stat_force_next_flush()");
        std::set<std::string> tables;
        for (const auto row : session.run("SELECT relname FROM pg_stat_user_tables WHERE seq_scan "
                                          "+ coalesce(idx_scan, 0) > 0")) {
            tables.emplace(row.text(0));
        }
        return tables;
    }
};

std::string without_time(wire::HelloReply reply) {
    reply.server_utc_ms = 0;
    return wire::encode(reply);
}

}  // namespace

TEST_CASE("A heartbeat follows pours, quarantine and holds like a full hello", "[heartbeat]") {
    HeartbeatFixture f;
    furnish(f.bar);
    f.session.run("INSERT INTO tapline.controller_tap (controller, tap_id) VALUES ('tap-1', 1)");
    f.full();
    f.journal.add(pour(1, "a", 100));
    f.journal.add(pour(2, "b", -100));
    settle::Settler settler(options_for(f.database.url()));
    wait_ready(settler);
    std::ignore = ack(send(settler, "tap-1", f.journal.all()));
    f.session.run("INSERT INTO tapline.hold (reason, opened_by) VALUES ('a change', 'anna')");
    wire::Hello& hello = f.request.hello;
    hello.acked_through = hello.acked_before = 2;
    hello.acked_hash = f.journal.hash_at(2);
    hello.max_seq = 5;
    hello.depth = 3;
    hello.free_bytes = 77;
    hello.clock.utc_ms -= 86'400'000;

    const std::string before = f.bar.text("SELECT clock_timestamp()");
    const wire::HelloReply reply = f.heartbeat().value();
    CHECK((reply.directives.hold && reply.quarantine_waiting == 1 && reply.taps.size() == 1));
    const std::string stored = f.stored(before);
    wire::HelloReply next = f.full();
    --next.hello_number;
    CHECK(without_time(reply) == without_time(next));
    CHECK(stored == f.stored(before));
}

TEST_CASE("News in the database needs a full hello", "[heartbeat]") {
    const char* const add_clone =
        "INSERT INTO tapline.journal_side"
        " (journal_id, controller, fingerprint, boot_id, epoch, acked, max_seq, depth)"
        " SELECT journal_id, controller, 'a clone', 'boot', 1, 0, 0, 0 FROM tapline.journal";
    HeartbeatFixture f;
    for (const char* change : {
             "INSERT INTO tapline.controller_tap (controller, tap_id) VALUES ('tap-1', 1)",
             "UPDATE tapline.controller SET status = 'retired'",
             "UPDATE tapline.journal SET last_release = 1",
             "UPDATE tapline.journal SET contested_at = now()",
             "UPDATE tapline.journal SET reported_at = reported_at - interval '1 s'",
             "UPDATE tapline.journal_report SET attempt = 7",
             "UPDATE tapline.wire_window SET max_version = max_version + 1",
             "INSERT INTO tapline.setting VALUES ('announced_address', 'https://new.example')",
             "UPDATE public.alembic_version SET version_num = 'next'",
             add_clone,
         }) {
        INFO(change);
        f.session.run(change);
        CHECK_FALSE(f.heartbeat());
        f.session.run("DELETE FROM tapline.journal_side WHERE fingerprint = 'a clone'");
        f.full();
        f.full();
        REQUIRE(f.heartbeat());
    }
    SECTION("a closed epoch") {
        f.session.run("UPDATE tapline.cursor SET closed_at = now()");
    }
    SECTION("a downgrade") {
        f.session.run("ALTER TABLE tapline.rollout RENAME TO gone");
    }
    CHECK_FALSE(f.heartbeat());
}

TEST_CASE("A locked table of the rollouts doesn't keep a device from its pours", "[heartbeat]") {
    HeartbeatFixture f;
    pg::Session other = f.database.connect();
    other.run("BEGIN; LOCK tapline.rollout");
    CHECK_FALSE(f.heartbeat());
    CHECK(f.full().cursor == 0);
    CHECK_FALSE(f.responder.is_repetition(f.request, f.served));
}

TEST_CASE("A device's roots that couldn't be stored are stored by its next hello", "[heartbeat]") {
    HeartbeatFixture f;
    f.request.caller.emplace().name = f.request.hello.controller;
    pg::Session other = f.database.connect();
    other.run("BEGIN; LOCK tapline.device_trust");
    f.full();
    CHECK_FALSE(f.responder.is_repetition(f.request, f.served));
    other.run("ROLLBACK");
    f.full();
    CHECK(f.responder.is_repetition(f.request, f.served));
}

TEST_CASE("Roots and address are unknown once a device stops reporting them", "[heartbeat]") {
    HeartbeatFixture f;
    const std::string known_sql =
        "SELECT num_nonnulls(root_ids, issuer_id, address) FROM tapline.device_trust";
    f.request.caller.emplace().name = f.request.hello.controller;
    f.request.hello.trust = {{"a", "b"}, "b", "https://central.example:8443"};
    f.full();
    CHECK(f.bar.number(known_sql) == 3);
    f.request.hello.trust.reset();
    f.full();
    CHECK(f.bar.number(known_sql) == 0);
}

TEST_CASE("News from the device or of the CA needs a full hello, and so does age", "[heartbeat]") {
    HeartbeatFixture f;
    wire::Hello& hello = f.request.hello;
    const std::vector<std::function<void()>> changes{
        [&] { hello.agent_version = "next"; },
        [&] { hello.clock.boot_id = "next"; },
        [&] { hello.acked_through = hello.max_seq = 1; },
        [&] { hello.acked_before = 1; },
        [&] { hello.acked_hash[0] = 1; },
        [&] { hello.clock.utc_ms = 0; },
        [&] { f.served.root_ids = {"next"}; },
        [&] { f.clock.shift = fleet::HelloResponder::max_age; }};
    const wire::Hello usual = hello;
    for (const auto& change : changes) {
        INFO(&change - changes.data());
        const std::string before = f.bar.text("SELECT clock_timestamp()");
        const std::string stored = f.stored(before);
        change();
        CHECK_FALSE(f.heartbeat());
        CHECK(f.stored(before) == stored);
        hello = usual;
        f.full();
        REQUIRE(f.heartbeat());
    }
}

TEST_CASE("One transaction stores a group, except for the devices with news", "[heartbeat]") {
    HeartbeatFixture f;
    std::vector<fleet::HelloRequest> group;
    for (int number = 2; number <= 9; ++number) {
        // The last two journals are on one device.
        const std::string name = fmt::format("tap-{}", std::min(number, 8));
        f.request.hello = FakeJournal(number, name).hello_message();
        f.request.hello.clock = {1'795'197'600'000, std::string("a \"boot\"\0", 9)};
        f.full();
        f.full();
        f.request.hello.max_seq = number;
        group.push_back(f.request);
    }
    group[0].hello.agent_version = "next";
    group[1].hello.acked_through = 1;
    f.session.run("UPDATE tapline.controller SET status = 'retired' WHERE name = 'tap-4'");
    f.session.query("DELETE FROM tapline.cursor WHERE journal_id = $1", group[3].hello.journal_id);
    f.session.query(
        "UPDATE tapline.cursor SET cursor = 6 WHERE journal_id = $1", group[4].hello.journal_id
    );
    group[4].hello.acked_through = 6;
    pg::Session other = f.database.connect();
    other.run("BEGIN; SELECT FROM tapline.journal WHERE controller = 'tap-7' FOR UPDATE");
    group.push_back(group.back());

    std::string cursors;
    for (const auto& reply : f.responder.answer_heartbeats(f.session, group, f.served)) {
        cursors += reply ? std::to_string(reply->cursor) : "-";
    }
    CHECK(cursors == "----6-00-");
    for (const char* table : {"journal", "journal_side"}) {
        const std::string stored = f.bar.text(fmt::format(
            "SELECT string_agg(controller || ':' || max_seq, ' ' ORDER BY max_seq)"
            " FROM tapline.{} WHERE max_seq > 0 GROUP BY xmin::text",
            table
        ));
        CHECK(stored == "tap-6:6 tap-8:8 tap-8:9");
    }
}

TEST_CASE(
    "Only a valid certificate of an enrolled device gets a heartbeat's reply", "[heartbeat]"
) {
    HeartbeatFixture f;
    f.request.caller.emplace().name = f.request.hello.controller;
    REQUIRE(fleet::admit(f.session, *f.request.caller) == fleet::Standing::pending);
    for (const char* change : {
             "UPDATE tapline.certificate SET state = 'revoked'",
             "UPDATE tapline.certificate SET state = 'pending'",
             "UPDATE tapline.controller SET status = 'pending'",
             "DELETE FROM tapline.certificate",
         }) {
        INFO(change);
        f.session.run("UPDATE tapline.certificate SET state = 'valid'");
        f.session.run("UPDATE tapline.controller SET status = 'enrolled'");
        f.full();
        REQUIRE(f.heartbeat());
        // The change may also come between a full hello's admission and its transaction.
        f.session.run(change);
        f.full();
        CHECK_FALSE(f.heartbeat());
    }
}

TEST_CASE("A revoked device isn't answered along with an enrolled one", "[heartbeat]") {
    HeartbeatFixture f;
    std::vector<fleet::HelloRequest> group;
    for (const int number : {2, 3, 4}) {
        fleet::Caller& caller = f.request.caller.emplace();
        caller.name = caller.serial = fmt::format("tap-{}", number);
        caller.fingerprint = caller.key_hash = sha256(caller.name);
        f.request.hello.controller = caller.name;
        f.request.hello.journal_id = FakeJournal(number).hello_message().journal_id;
        std::ignore = fleet::admit(f.session, caller);
        f.session.run("UPDATE tapline.controller SET status = 'enrolled'");
        f.full();
        f.full();
        group.push_back(f.request);
    }
    f.session.run("UPDATE tapline.certificate SET state = 'valid'");
    f.session.run("UPDATE tapline.certificate SET state = 'revoked' WHERE controller = 'tap-3'");
    const auto replies = f.responder.answer_heartbeats(f.session, group, f.served);
    CHECK((replies[0] && !replies[1] && replies[2]));
}

TEST_CASE("An expired answer doesn't make its journal wait for a group", "[heartbeat]") {
    HeartbeatFixture f;
    CHECK(f.responder.is_repetition(f.request, f.served));
    f.clock.shift = fleet::HelloResponder::max_age;
    CHECK_FALSE(f.responder.is_repetition(f.request, f.served));
}

TEST_CASE("A heartbeat watches each table that the full hello reads", "[heartbeat]") {
    HeartbeatFixture f;
    auto unwatched = f.tables_read_by([&] { f.full(); });
    for (const auto& table : f.tables_read_by([&] { REQUIRE(f.heartbeat()); })) {
        unwatched.erase(table);
    }
    // A grant comes with a new epoch, and a release raises journal.last_release.
    CHECK(unwatched == std::set<std::string>{"epoch_grant", "release"});
}

}  // namespace tapline::test
