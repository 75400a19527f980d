// What a salvage does about changes that the tap's program or a technician made to a journal.
#include <catch2/catch.hpp>

#include "agent/journal/file/database.hpp"
#include "agent/journal/journal.hpp"
#include "tests/sqlite/files.hpp"
#include "tests/sqlite/salvage_checks.hpp"

using namespace tapline;
using namespace tapline::test;

namespace {

void pour_numbers(const std::filesystem::path& file, int first, int last) {
    Plain tap(file);
    for (int number = first; number <= last; ++number) {
        REQUIRE(tap.insert(release("gen8").insert, id_of(number), 300) == 0);
    }
}

}  // namespace

TEST_CASE("a tap that writes to its own tables with each pour still pours after a salvage") {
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
