// Who puts tapline's own triggers back.
#include <catch2/catch.hpp>

#include "agent/journal/journal.hpp"
#include "tests/sqlite/damage.hpp"
#include "tests/sqlite/files.hpp"

using namespace tapline;
using namespace tapline::test;

TEST_CASE("a trigger that somebody dropped or changed is made anew with the next opening") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {20, 10, 10});
    const std::string all =
        "SELECT group_concat(name || sql) FROM (SELECT name, sql FROM sqlite_schema WHERE type = "
        "'trigger' ORDER BY name)";
    const auto before = Plain(file).one(all);
    Plain(file).exec(
        "DROP TRIGGER tapline_pour_is_kept; DROP TRIGGER tapline_pour_stays; CREATE TRIGGER "
        "tapline_pour_stays BEFORE UPDATE ON pours BEGIN SELECT 1; END"
    );
    static_cast<void>(journal::JournalReader::look(file));
    CHECK(Plain(file).one(all) != before);
    static_cast<void>(journal::Journal::open(file));
    CHECK(Plain(file).one(all) == before);
}

TEST_CASE("triggers that the tap drops beside a running agent are back after its next look") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {20, 10, 10});
    const auto opened = journal::Journal::open(file);
    CHECK_FALSE(opened->maintain_file());
    Plain(file).exec("DROP TRIGGER tapline_pour_is_kept");
    CHECK_FALSE(opened->maintain_file());
    CHECK(Plain(file).run("DELETE FROM pours WHERE seq = 20") != 0);
}
