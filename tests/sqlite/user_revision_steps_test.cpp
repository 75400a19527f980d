// User revisions that commit in pieces: batch steps and shadow tables.
#include <csignal>

#include <catch2/catch.hpp>

#include "agent/journal/journal.hpp"
#include "tests/sqlite/user_journal.hpp"

namespace tapline::test {

namespace {

constexpr const char* count_leftovers =
    "SELECT count(*) FROM sqlite_schema WHERE name LIKE 'tapline_step%'";

/// Upgrades in a child, which gets SIGKILL once the query returns 1.
int upgrade_killed_when(UserJournal& bar, const std::string& query) {
    return in_child([&] {
        Plain watcher(bar.file);
        bar.options.cancelled = [&] {
            return watcher.run(query) == 0 && watcher.one(query) == "1" && std::raise(SIGKILL) == 0;
        };
        bar.upgrade();
    });
}

}  // namespace

TEST_CASE("A batch step that was killed can be resumed, undone or replaced") {
    UserJournal bar;
    bar.write(
        std::string(add_and_fill_glass) + "CREATE INDEX i ON pours (glass)",
        std::string("DROP INDEX i;") + drop_glass
    );
    REQUIRE(upgrade_killed_when(bar, "SELECT count(glass) = 5 FROM pours") == -SIGKILL);
    CHECK(bar.state().head().empty());
    CHECK(bar.state().unfinished == "rev1");
    bar.pour();
    SECTION("resumed") {
        REQUIRE(bar.upgrade() == "ok");
        CHECK(bar.one("SELECT count(*) FROM pours WHERE glass = 'g' || volume_ml") == "13");
        CHECK(bar.downgrade() == "ok");
    }
    SECTION("undone") {
        CHECK(bar.downgrade() == "ok");
        CHECK(bar.state().log.empty());
    }
    SECTION("replaced") {
        bar.chain.clear();
        CHECK(bar.attempt("ALTER TABLE pours ADD cup") == "ok");
    }
    CHECK_FALSE(bar.has_column("glass"));
    CHECK(bar.state().unfinished.empty());
}

TEST_CASE("A batch step that fails on a pour from after the rehearsal is undone") {
    UserJournal bar;
    bar.options.migrate.progress = [&](std::string_view stage) {
        if (stage == "batch step on pours") {
            bar.exec("INSERT INTO pours (client_tx_id) VALUES ('without a volume')");
        }
    };
    CHECK(bar.attempt(add_and_fill_glass, drop_glass) == "batch_stuck");
    CHECK_FALSE(bar.has_column("glass"));
    CHECK(bar.state().unfinished.empty());
    CHECK(bar.one("SELECT count(*) FROM pours") == "13");
}

TEST_CASE("A batch step that keeps creating work is stopped") {
    UserJournal bar(100);
    CHECK(
        bar.attempt("CREATE TABLE t AS SELECT seq AS k FROM pours;\n-- tapline: batch table=t "
                    "key=k rows=100 while=\"k > 0\"\nUPDATE t SET k = k + 100 WHERE k IN (:keys)"
        ) == "batch_stuck"
    );
}

TEST_CASE("A cancelled migration waits for the next attempt") {
    UserJournal bar;
    bool stopping = false;
    bar.options.migrate.progress = [&](std::string_view stage) {
        stopping = stage == "batch step on pours";
    };
    bar.options.cancelled = [&] { return stopping; };
    CHECK(bar.attempt(add_and_fill_glass, drop_glass) == "cancelled");
    CHECK(bar.waiting);
    CHECK(bar.state().unfinished == "rev1");
}

TEST_CASE("A shadow table keeps values, indexes, triggers and views while the tap pours") {
    UserJournal bar(60);
    REQUIRE(
        bar.attempt(R"(
        ALTER TABLE pours ADD glass TEXT; ALTER TABLE pours ADD note TEXT;
        UPDATE pours SET glass = 'pint', note = 'n' || seq;
        CREATE UNIQUE INDEX by_note ON pours (note) WHERE pours.note IS NOT NULL;
        CREATE VIEW notes AS SELECT note AS n FROM pours;
        CREATE TABLE audit (id);
        CREATE TRIGGER t AFTER INSERT ON pours BEGIN INSERT INTO audit VALUES (NEW.seq); END;)") ==
        "ok"
    );
    const auto hash = journal::Journal::open(bar.file)->hash_at(60);
    bar.write(
        std::string(drop_glass) +
        "ALTER TABLE pours RENAME note TO remark; CREATE INDEX by_card ON pours (card_uid)"
    );
    bar.options.migrate.steps->at_once = true;
    bar.options.migrate.steps->max_rows = 20;
    const std::string kill_when = GENERATE(
        as<std::string>{},
        "SELECT count(*) = 20 FROM tapline_step_pours",
        "SELECT swapped FROM tapline_step"
    );
    REQUIRE(upgrade_killed_when(bar, kill_when) == -SIGKILL);
    bar.exec("UPDATE pours SET status = 'audit_only' WHERE seq = 3");

    Tap::Habit habit;
    habit.persistent = true;
    Tap tap(bar.file, habit);
    tap.wait_for_pours(2);
    const auto outcome = bar.upgrade();
    tap.wait_for_pours(2);
    const auto poured = tap.stop();
    INFO(bar.message);
    REQUIRE(outcome == "ok");
    CHECK(poured.failed == 0);
    CHECK(bar.one("PRAGMA integrity_check") == "ok");
    CHECK(bar.one(count_leftovers) == "0");
    CHECK_FALSE(bar.has_column("glass"));
    CHECK(
        bar.one("SELECT count(n), count(*) FROM notes") == fmt::format("60|{}", 60 + poured.written)
    );
    CHECK(bar.one("SELECT count(*) FROM audit") == std::to_string(poured.written));
    CHECK(
        bar.one("SELECT status FROM pours INDEXED BY by_note WHERE remark = 'n3'") == "audit_only"
    );
    CHECK(Plain(bar.file).run("DROP INDEX by_card") == 0);
    CHECK(Plain(bar.file).run("DELETE FROM pours") != 0);
    CHECK(journal::Journal::open(bar.file)->hash_at(60) == hash);
}

TEST_CASE("Statements that need the rows of pours never run on an empty stand-in") {
    UserJournal bar;
    bar.options.migrate.steps->at_once = true;
    REQUIRE(
        bar.attempt(std::string(add_glass) + "CREATE TABLE t AS SELECT count(*) FROM pours") == "ok"
    );
    CHECK(bar.one("SELECT * FROM t") == "12");
}

TEST_CASE("A value that arrives while the shadow is filled stops the swap") {
    UserJournal bar;
    REQUIRE(bar.attempt(add_glass) == "ok");
    bar.options.migrate.steps->at_once = true;
    bar.options.migrate.progress = [&](std::string_view stage) {
        if (stage == "in steps: swap") {
            bar.pour("glass", "'pint'");
        }
    };
    CHECK(bar.attempt(drop_glass) == "unacknowledged_values");
    CHECK(bar.one("SELECT max(glass) FROM pours") == "pint");
}

}  // namespace tapline::test
