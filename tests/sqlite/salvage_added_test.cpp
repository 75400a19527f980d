// What a salvage does about changes that the tap's program or a technician made to a journal.
#include <catch2/catch.hpp>

#include "agent/journal/file/database.hpp"
#include "agent/journal/journal.hpp"
#include "agent/journal/schema/source/source_table.hpp"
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

TEST_CASE("A connected table's lost keys are free for new pours after a salvage") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {20, 10, 10});
    Plain(file).exec(
        "CREATE TABLE dispenses (id INTEGER PRIMARY KEY, ml); INSERT INTO dispenses VALUES (1, 100)"
    );
    {
        journal::Database database(file);
        journal::connect_source(
            database, {{"dispenses", "id", {{"tap_id", "1"}, {"volume_ml", "ml"}}}, "0"}
        );
    }
    Plain(file).exec("PRAGMA wal_checkpoint(TRUNCATE)");
    const auto root =
        Plain(file).one("SELECT rootpage FROM sqlite_schema WHERE name = 'dispenses'");
    zero_page(file, map_pages(file), std::stoll(root));
    REQUIRE(salvage::salvage(file).changed);
    Plain(file).exec("INSERT INTO dispenses (ml) VALUES (777)");
    CHECK(Plain(file).one("SELECT count(*) FROM pours WHERE volume_ml = 777") == "1");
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
