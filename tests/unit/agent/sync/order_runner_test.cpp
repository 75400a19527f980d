// Central's revision orders, carried out on a real journal.
#include "agent/sync/order_runner.hpp"

#include <filesystem>
#include <fstream>
#include <optional>
#include <string>
#include <vector>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "agent/journal/file/backup.hpp"
#include "agent/journal/journal.hpp"
#include "agent/journal/pours/oversized_rows.hpp"
#include "agent/journal/revisions/revision_log.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/user_revisions.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "tests/sqlite/files.hpp"

using namespace std::chrono_literals;

namespace tapline::sync {

namespace {

/// Plays the syncer and central for one runner.
struct OrderFixture {
    test::TempDir directory;
    std::filesystem::path file = directory / "journal.db";
    std::optional<OrderRunner> runner;
    std::vector<FetchedFile> published;
    OrderInput input{true, wire::RevisionOrder{1}};
    MonoTime now;

    OrderFixture() {
        test::make_journal(file, "gen8", 3);
        journal::adopt(file);
        restart();
    }

    void restart() { runner.emplace(file, OrderSettings{true, 2s}); }

    void sql(const std::string& statement) const { journal::Database(file).exec(statement); }

    void publish(const std::string& id, const std::string& up, const std::string& down) {
        const auto text = fmt::format(
            "-- test\n-- Revision ID: {}\n-- Revises: {}\n-- Phase: expand\n\n"
            "-- tapline: upgrade\n{};\n-- tapline: downgrade\n{};\n",
            id,
            input.order->target,
            up,
            down
        );
        const auto digest = revision::digest(revision::parse_user_revision({id + ".sql", text}));
        published.push_back({{id, digest}, text});
        input.order->steps.push_back({id, digest});
        input.order->target = id;
    }

    void publish_column(const std::string& name) {
        publish(
            name, "ALTER TABLE pours ADD COLUMN " + name, "ALTER TABLE pours DROP COLUMN " + name
        );
    }

    [[nodiscard]] std::string head() const { return journal::read_user_state(file).head(); }

    /// Returns the head, the state and the code after at most that many calls.
    std::string run(int calls = 50) {
        for (OrderRunner::Pause pause = 0ms; pause && calls > 0; --calls) {
            const auto* step = input.order ? next_upgrade_step(*input.order, head()) : nullptr;
            for (const auto& candidate : published) {
                if (step != nullptr && candidate.step == *step) {
                    input.file = candidate;
                }
            }
            pause = runner->advance(input, now);
            now += pause.value_or(0ms);
        }
        const auto& outcome = runner->outcome();
        return outcome ? fmt::format("{}/{}/{}", head(), to_string(outcome->state), outcome->code)
                       : head();
    }
};

}  // namespace

TEST_CASE_METHOD(OrderFixture, "Orders: several steps share one backup, and can be rolled back") {
    const auto backups = journal::whole_backups(file).size();
    publish_column("glass");
    publish_column("foam");
    CHECK(run(2) == "glass/running/probation");
    restart();
    CHECK(run() == "foam/applied/");
    CHECK(journal::whole_backups(file).size() == backups + 1);
    input.order = wire::RevisionOrder{2, true, "unknown"};
    CHECK(run() == "foam/failed/bad_order");
    input.order = wire::RevisionOrder{3, true, ""};
    CHECK(run() == "/applied/");
}

TEST_CASE_METHOD(OrderFixture, "Orders: only a new attempt repeats one that has failed") {
    publish_column("glass");
    publish("bottle", "CREATE INDEX by_size ON bottles (size)", "DROP INDEX by_size");
    CHECK_THAT(run(), Catch::StartsWith("glass/failed/"));
    sql("CREATE TABLE bottles (size)");
    restart();
    CHECK_THAT(run(), Catch::StartsWith("glass/failed/"));
    input.order->attempt = 2;
    CHECK(run() == "bottle/applied/");
}

TEST_CASE_METHOD(OrderFixture, "Orders: a missing, changed or oversized file changes nothing") {
    publish_column("glass");
    published[0].failure = "no answer";
    CHECK(run() == "/waiting/fetch_failed");
    published[0].failure.clear();
    published[0].text += "DROP TABLE other;\n";
    CHECK(run() == "/failed/digest_mismatch");
    published[0].text += std::string(revision::max_user_file_bytes, ' ');
    input.order->attempt = 2;
    CHECK(run() == "/failed/revision_too_large");
}

TEST_CASE_METHOD(OrderFixture, "Orders: a probation ends without central, also after a crash") {
    sql("CREATE TABLE tally (n CHECK (n < 100)); INSERT INTO tally VALUES (0)");
    publish(
        "tally",
        "CREATE TRIGGER counts AFTER INSERT ON pours BEGIN UPDATE tally SET n = n + 1; END",
        "DROP TRIGGER counts"
    );
    REQUIRE(run(3) == "tally/running/probation");
    restart();
    input = {};
    SECTION("the tap can write") {
        CHECK(run() == "tally/applied/");
    }
    SECTION("it can't") {
        sql("UPDATE tally SET n = 99");
        CHECK(run(1) == "tally/failed/breaks_writer");
        restart();
        CHECK(run() == "/failed/breaks_writer");
    }
    CHECK_FALSE(runner->has_work());
}

TEST_CASE_METHOD(OrderFixture, "Orders: waiting spares the SD card, and ends with the order") {
    sql("ALTER TABLE pours ADD COLUMN glass; UPDATE pours SET glass = 'pint'");
    sql("UPDATE tapline_journal SET acked_through = 3");
    publish("drop", "ALTER TABLE pours DROP COLUMN glass", "ALTER TABLE pours ADD COLUMN glass");
    REQUIRE_THAT(run(2), Catch::StartsWith("/waiting/"));
    const auto backups = journal::whole_backups(file);
    const auto record = file.string() + ".tapline.attempt";
    const auto written_at = std::filesystem::last_write_time(record);
    CHECK_THAT(run(8), Catch::StartsWith("/waiting/"));
    CHECK(runner->advance(input, now).value() == 1min);
    CHECK(journal::whole_backups(file) == backups);
    CHECK((std::filesystem::last_write_time(record) == written_at));
    input.order.reset();
    CHECK(run().empty());
}

TEST_CASE_METHOD(OrderFixture, "Orders: a revision that keeps killing the agent fails") {
    publish_column("glass");
    run(1);
    auto record = read_attempt(file);
    record.crashes = max_crashes_per_step;
    write_attempt(file, record);
    restart();
    CHECK(run() == "/failed/keeps_crashing");
    std::ofstream(file.string() + ".tapline.attempt") << "{\"outcome\":";
    restart();
    CHECK(run() == "glass/applied/");
}

TEST_CASE_METHOD(OrderFixture, "Orders: a step must be recorded and probed to succeed") {
    publish_column("glass");
    const auto record = file.string() + ".tapline.attempt";
    std::filesystem::create_directory(record);
    CHECK(run(3) == "/waiting/write_file");
    std::filesystem::remove(record);
    REQUIRE(run(2) == "glass/running/probation");
    // A statement that can't be parsed stops the probe before it says anything about the tap.
    runner.emplace(file, OrderSettings{true, 2s, {"nonsense"}});
    CHECK(run(5) == "glass/running/probation");
    now += 1min;
    CHECK(run(1) == "glass/failed/writer_sql");
}

TEST_CASE_METHOD(OrderFixture, "Orders: a fault of the attempt file or a fetch repeats no step") {
    const int calls = GENERATE(1, 2, 3, 5, 6);
    publish_column("glass");
    publish_column("foam");
    run(calls);
    const auto record = file.string() + ".tapline.attempt";
    SECTION("truncated") {
        std::filesystem::resize_file(record, std::filesystem::file_size(record) / 2);
    }
    SECTION("unwritable") {
        const auto before = head();
        std::filesystem::remove(record);
        std::filesystem::create_directory(record);
        run(8);
        CHECK(head() == before);
        std::filesystem::remove(record);
    }
    SECTION("not fetched") {
        published[1].failure = "no answer";
        CHECK_THAT(run(), !Catch::Contains("/failed/"));
        published[1].failure.clear();
    }
    restart();
    CHECK(run() == "foam/applied/");
    CHECK(journal::read_user_state(file).log.size() == 2);
}

TEST_CASE_METHOD(OrderFixture, "Oversized values are saved once, up to a limit") {
    sql("ALTER TABLE pours ADD COLUMN photo; UPDATE pours SET photo = zeroblob(300000) WHERE seq = "
        "1");
    const auto opened = journal::Journal::open(file);
    CHECK(opened->next_batch(0, {}, {})->rows.front().more.empty());
    CHECK(opened->next_batch(0, {}, {})->rows.size() == 3);
    const auto files = list_directory(journal::find_oversized_rows(file).directory);
    REQUIRE(files.size() == 1);
    const auto row = wire::decode_row(read_file_if_exists(files[0]).value());
    CHECK(std::get<Blob>(row.more.at(0).value).bytes.size() == 300'000);

    std::filesystem::resize_file(files[0], journal::max_oversized_bytes);
    sql("UPDATE pours SET photo = zeroblob(300000) WHERE seq = 2");
    CHECK(opened->next_batch(0, {}, {})->rows.size() == 3);
    CHECK(journal::find_oversized_rows(file).count == 1);
    CHECK(journal::find_oversized_rows(file).full);
}

}  // namespace tapline::sync
