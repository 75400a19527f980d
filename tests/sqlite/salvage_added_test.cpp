// What a salvage does about changes that the tap's program or a technician made to a journal.
#include <catch2/catch.hpp>

#include "agent/journal/file/database.hpp"
#include "agent/journal/journal.hpp"
#include "agent/own_table/records.hpp"
#include "agent/own_table/source.hpp"
#include "tests/sqlite/files.hpp"
#include "tests/sqlite/salvage_checks.hpp"

using namespace tapline;        // NOLINT(google-build-using-namespace): test file
using namespace tapline::test;  // NOLINT(google-build-using-namespace): test file

namespace {

void pour_numbers(const std::filesystem::path& file, int first, int last) {
    Plain tap(file);
    for (int number = first; number <= last; ++number) {
        REQUIRE(tap.insert(release("gen8").insert, id_of(number), 300) == 0);
    }
}

}  // namespace

TEST_CASE("A pour that took the number of a deleted one is damage, and is sent after the salvage") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {20, 20, 10});
    const auto running = GENERATE(false, true);
    auto opened = running ? journal::Journal::open(file) : nullptr;
    std::string guard = "SELECT sql FROM sqlite_schema WHERE name = 'tapline_pour_is_kept'";
    guard = journal::Database(file).text(guard);
    Plain(file).exec("DROP TRIGGER tapline_pour_is_kept; DELETE FROM pours WHERE seq = 20");
    pour_numbers(file, 21, 22);
    SECTION("the trigger is missing, and the tap has marked its pours") {
        Plain(file).exec("UPDATE pours SET status = 'confirmed'");
    }
    SECTION("the trigger was put back") {
        Plain(file).exec(guard);
    }
    SECTION("the last batch is partly pruned") {
        Plain(file).exec(
            "DELETE FROM pours WHERE seq <= 15; UPDATE tapline_journal SET prunable_through = 15, "
            "pruned_through = 15"
        );
    }
    const auto send = [&] {
        opened = running ? std::move(opened) : journal::Journal::open(file);
        return opened->next_batch(20, opened->identity().acked_hash, {});
    };
    CHECK_THROWS_WITH(send(), Catch::Contains("were deleted or replaced"));
    opened.reset();
    CHECK(salvage::salvage(file).settled_through == 10);
    CHECK(journal::Journal::open(file)->identity().acked_through == 10);
    CHECK(Plain(file).one("SELECT count(*) FROM pours WHERE seq IN (20, 21)") == "2");
    CHECK_FALSE(dry_run(file).damaged);
}

TEST_CASE("A tap that writes to its own tables with each pour still pours after a salvage") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {20, 10, 10});
    Plain(file).exec(
        "CREATE TABLE totals (n INT, twice AS (2 * n)); INSERT INTO totals VALUES (20);"
        "CREATE TABLE debug (t); INSERT INTO debug VALUES ('x');"
        "CREATE INDEX by_card ON pours (card_uid); CREATE VIEW sums AS SELECT twice FROM totals;"
        "CREATE TRIGGER counts AFTER INSERT ON pours BEGIN UPDATE totals SET n = n + 1; END;"
        "CREATE VIRTUAL TABLE notes USING fts5(line); INSERT INTO notes VALUES ('new keg');"
        "PRAGMA user_version=7; PRAGMA wal_checkpoint(TRUNCATE)"
    );
    const auto root = Plain(file).one("SELECT rootpage FROM sqlite_schema WHERE name = 'debug'");
    zero_page(file, map_pages(file), std::stoll(root));
    const auto report = salvage::salvage(file);
    CHECK(report.changed);
    CHECK(report.left_behind == std::vector<std::string>{"table debug"});
    pour_numbers(file, 21, 21);
    Plain tap(file);
    CHECK(tap.one("SELECT twice FROM sums") == "42");
    CHECK(tap.one("SELECT count(*) FROM pours INDEXED BY by_card WHERE card_uid > ''") == "21");
    CHECK(tap.one("SELECT count(*) FROM notes('keg')") == "1");
    CHECK(tap.run("INSERT INTO debug VALUES ('y')") == 0);
    CHECK(tap.one("PRAGMA user_version") == "7");
    CHECK(tap.one("PRAGMA integrity_check") == "ok");
}

TEST_CASE("A program's own table loses only the rows of its damaged page") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {20, 10, 10});
    const std::string kind = GENERATE("", "WITHOUT ROWID");
    Plain(file).exec(
        "CREATE TABLE dispenses (id INTEGER PRIMARY KEY, note TEXT) " + kind +
        "; WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000) "
        "INSERT INTO dispenses SELECT i, 'glass ' || i FROM n; PRAGMA wal_checkpoint(TRUNCATE)"
    );
    const std::string third_leaf =
        " FROM dbstat WHERE name = 'dispenses' AND pagetype = 'leaf' ORDER BY path LIMIT 1 OFFSET "
        "2";
    // Without a rowid, SQLite passes that page on its way to the next row too.
    const auto lost_rows =
        std::stoll(Plain(file).one("SELECT ncell" + third_leaf)) + (kind.empty() ? 0 : 1);
    zero_page(file, map_pages(file), std::stoll(Plain(file).one("SELECT pageno" + third_leaf)));
    CHECK(salvage::salvage(file).left_behind == std::vector<std::string>{"table dispenses"});
    CHECK(
        Plain(file).one("SELECT count(*) FROM dispenses WHERE note = 'glass ' || id") ==
        std::to_string(5000 - lost_rows)
    );
}

TEST_CASE("A finding about values is no damage, and no salvage drops the rows behind it") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {200, 100, 100});
    // Our SQLite then computes other values than the one that wrote the rows.
    const auto [from, to, can_copy] = GENERATE(table<std::string, std::string, bool>({
        {"(a + 0)", "(a + NULL)", false},
        {"(a + 1)", "(a + 2)", true},
        {"a > 0", "a > 9", true},
    }));
    CAPTURE(to);
    Plain(file).exec(
        "CREATE TABLE notes (a CHECK (a > 0), b AS (a + 0) NOT NULL); CREATE INDEX by_a ON notes "
        "((a + 1)); INSERT INTO notes VALUES (1), (2); PRAGMA writable_schema = ON; UPDATE "
        "sqlite_schema SET sql = replace(sql, '" +
        from + "', '" + to + "') WHERE tbl_name = 'notes'; PRAGMA wal_checkpoint(TRUNCATE)"
    );
    REQUIRE(Plain(file).one("PRAGMA integrity_check") != "ok");
    CHECK(!salvage::salvage(file).damaged);
    const auto leaf = Plain(file).one(
        "SELECT pageno FROM dbstat WHERE name = 'pours' AND pagetype = 'leaf' LIMIT 1 OFFSET 1"
    );
    zero_page(file, map_pages(file), std::stoll(leaf));
    if (can_copy) {
        CHECK(salvage::salvage(file).left_behind.empty());
    } else {
        CHECK_THROWS_WITH(salvage::salvage(file), Catch::Contains("would lose readable rows"));
    }
    CHECK(Plain(file).one("SELECT sum(a) FROM notes NOT INDEXED") == "3");
}

TEST_CASE("A salvage that loses records of a connected table stops the copying") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {20, 10, 10});
    {
        journal::Database database(file);
        own_table::Records(database).create();
        own_table::Records(database).save({.key = "1", .print = {}, .pour_id = {}});
        own_table::store_source(database, {});
    }
    Plain(file).exec("PRAGMA wal_checkpoint(TRUNCATE)");
    const auto root =
        Plain(file).one("SELECT rootpage FROM sqlite_schema WHERE name = '_tapline_row'");
    zero_page(file, map_pages(file), std::stoll(root));
    REQUIRE(salvage::salvage(file).changed);
    journal::Database database(file);
    CHECK(!own_table::read_source(database).value().question.empty());
}

TEST_CASE("A tap that keeps its connection through two salvages finds its own index again") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {20, 10, 10});
    Plain tap(file);
    tap.exec("CREATE TABLE flow (samples); CREATE INDEX by_card ON pours (card_uid)");
    const std::string root_of = "SELECT rootpage FROM sqlite_schema WHERE name = ";
    int poured = 20;
    std::string root;
    for (int round = 0; round < 2; ++round) {
        REQUIRE(tap.insert(release("gen8").insert, id_of(++poured), 300) == 0);
        // A salvage creates the index behind this table's rows, so more rows move it.
        tap.exec("INSERT INTO flow VALUES (zeroblob(100000))");
        root = tap.one(root_of + "'by_card'");
        const auto clock = std::stoll(tap.one(root_of + "'tapline_clock'"));
        tap.exec("PRAGMA wal_checkpoint(TRUNCATE)");
        zero_page(file, map_pages(file), clock);
        REQUIRE(salvage::salvage(file).changed);
    }
    REQUIRE(Plain(file).one(root_of + "'by_card'") != root);
    CHECK(tap.insert(release("gen8").insert, id_of(++poured), 300) == 0);
    Plain other(file);
    CHECK(other.one("SELECT count(*) FROM pours INDEXED BY by_card WHERE card_uid > ''") == "23");
    CHECK(other.one("PRAGMA integrity_check") == "ok");
}
