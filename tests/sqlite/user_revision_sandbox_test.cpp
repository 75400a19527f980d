// What a user's revision may not do, and its limits.
#include <array>
#include <chrono>

#include <catch2/catch.hpp>

#include "tests/sqlite/user_journal.hpp"

namespace tapline::test {

namespace {

constexpr std::array forbidden_sql{
    "ATTACH ':memory:' AS other",
    "DETACH other",
    "VACUUM",
    "PRAGMA writable_schema=ON",
    "ANALYZE",
    "REINDEX",
    "EXPLAIN SELECT 1",
    "SELECT load_extension('missing')",
    "SELECT * FROM pragma_database_list",
    "CREATE VIRTUAL TABLE search USING fts5(x)",
    "CREATE TEMP TABLE t (x)",
    "CREATE TABLE temp.t (x)",
    "CREATE TRIGGER temp.t AFTER INSERT ON pours BEGIN SELECT 1; END",
    "SELECT count(*) FROM tapline_journal",
    "WITH tapline_on_overwrite AS (SELECT epoch FROM tapline_journal) SELECT * FROM "
    "tapline_on_overwrite",
    "UPDATE TAPLINE_JOURNAL SET acked_through = 99",
    "DELETE FROM _tapline_user_revision",
    "INSERT INTO tapline_clock (boot_id, first_seq) VALUES ('x', 1)",
    "DROP TABLE tapline_hash",
    "ALTER TABLE tapline_hash ADD x",
    "CREATE INDEX i ON tapline_hash (epoch)",
    "CREATE TRIGGER t AFTER UPDATE ON tapline_journal BEGIN SELECT 1; END",
    "CREATE TABLE Tapline_mine (x)",
    "CREATE TABLE t (x); ALTER TABLE t RENAME TO _tapline_t",
    "CREATE TABLE pragma_table_info (x)",
    "CREATE TABLE t (x); ALTER TABLE t RENAME TO pragma_table_info",
    "DROP TRIGGER tapline_pour_is_fixed",
    "DROP TABLE pours",
    "ALTER TABLE pours RENAME TO old",
    "ALTER TABLE pours DROP COLUMN start_ts",
    "ALTER TABLE main.[POURS] RENAME 'data' TO payload",
    "ALTER TABLE pours ADD COLUMN rowid",
    "ALTER TABLE pours RENAME glass TO oid",
    "-- tapline: rebuild table=pours\nCREATE TABLE pours (seq INTEGER PRIMARY KEY)",
    "-- tapline: rebuild table=tapline_hash\nCREATE TABLE tapline_hash (x)",
    "INSERT INTO pours (client_tx_id) VALUES ('x')",
    "DELETE FROM pours",
    "UPDATE pours SET volume_ml = 0",
    "UPDATE pours SET status = 'new'",
    "UPDATE pours SET rowid = rowid + 100",
    "CREATE UNIQUE INDEX i ON pours (glass); UPDATE OR REPLACE pours SET glass = 'x'",
    "CREATE TRIGGER t BEFORE INSERT ON pours WHEN NEW.glass BEGIN SELECT raise (ignore); END",
    "CREATE TRIGGER t AFTER UPDATE OF glass, [Status] ON Pours BEGIN SELECT 1; END",
    "CREATE TRIGGER t AFTER UPDATE ON pours BEGIN SELECT 1; END",
    "CREATE VIEW v AS SELECT * FROM tapline_journal",
    "CREATE TRIGGER t AFTER INSERT ON pours WHEN 0 BEGIN DELETE FROM tapline_hash; END",
    "CREATE TRIGGER t AFTER INSERT ON pours BEGIN UPDATE pours SET glass = NULL; END",
    "CREATE TABLE a (x); CREATE TRIGGER t AFTER DELETE ON a BEGIN DELETE FROM pours; END",
    "CREATE VIEW v AS SELECT 1 AS x; CREATE TRIGGER t INSTEAD OF UPDATE ON v BEGIN DELETE FROM "
    "pours; END",
    "-- tapline: batch table=pours key=seq rows=5 while=\"seq > (SELECT epoch FROM "
    "tapline_journal)\"\nUPDATE pours SET glass = 'x' WHERE seq IN (:keys)",
};

constexpr const char* endless_rows =
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) ";

std::string trigger_before(std::string_view event, std::string_view when, std::string_view raise) {
    return fmt::format(
        "CREATE TRIGGER t BEFORE {} ON pours WHEN {} BEGIN SELECT RAISE({}); END",
        event,
        when,
        raise
    );
}

}  // namespace

TEST_CASE("Each forbidden kind of SQL is refused and changes nothing") {
    UserJournal bar;
    REQUIRE(bar.attempt(add_glass) == "ok");
    Plain watcher(bar.file);
    const auto version = watcher.one("PRAGMA data_version");
    for (const char* sql : forbidden_sql) {
        const auto outcome = bar.attempt(sql);
        INFO(sql << "\n" << bar.message);
        CHECK(outcome == "revision_sql_forbidden");
        CHECK_FALSE(bar.waiting);
    }
    const auto other = bar.dir / "other.db";
    CHECK(bar.attempt("VACUUM INTO '" + other.string() + "'") == "revision_sql_forbidden");
    CHECK_FALSE(std::filesystem::exists(other));
    CHECK(bar.attempt("DELETE FROM sqlite_schema") == "revision_failed");
    CHECK(bar.outcome_of([&] { bar.write("COMMIT"); }) == "transaction_control");
    CHECK(watcher.one("PRAGMA data_version") == version);
}

TEST_CASE("A stored downgrade runs in the sandbox too") {
    UserJournal bar;
    REQUIRE(bar.attempt(add_glass, "DELETE FROM tapline_hash") == "ok");
    CHECK(bar.downgrade() == "revision_sql_forbidden");
}

TEST_CASE("A revision that would stop the tap or the agent is refused") {
    UserJournal bar(0);
    CHECK(bar.attempt("CREATE UNIQUE INDEX i ON pours (tap_id)") == "breaks_writer");
    CHECK(
        bar.attempt("ALTER TABLE pours ADD glass TEXT CHECK (glass IS NOT NULL)") == "breaks_writer"
    );
    bar.pour();
    // Only this tap's real pours have that card.
    for (const char* raise : {"ABORT, 'no'", "ROLLBACK, ''"}) {
        CHECK(
            bar.attempt(trigger_before("INSERT", "NEW.card_uid = 'ab'", raise)) == "breaks_writer"
        );
    }
    CHECK(bar.attempt("ALTER TABLE pours ADD x CHECK (status <> 'failed')") == "breaks_writer");
    CHECK(bar.attempt("ALTER TABLE pours ADD x CHECK (status <> 'held')") == "breaks_agent");
    CHECK(bar.attempt(trigger_before("DELETE", "1", "ABORT, 'no'")) == "breaks_agent");
    CHECK(bar.attempt(trigger_before("INSERT", "NEW.missing", "ABORT, 'no'")) == "part_broken");
    CHECK(bar.attempt("CREATE VIEW v AS SELECT missing FROM pours") == "part_broken");
    CHECK(bar.attempt("CREATE UNIQUE INDEX i ON pours (short_id)") == "ok");
    REQUIRE(bar.attempt(add_glass) == "ok");
    for (const char* sql :
         {"SELECT glass FROM pours", "INSERT INTO pours (client_tx_id, glass) VALUES (:id, :id)"}) {
        bar.options.migrate.writer_statements = {sql};
        CHECK(bar.attempt(drop_glass) == "breaks_writer");
    }
    CHECK(bar.attempt(trigger_before("UPDATE OF glass", "OLD.status", "ABORT, 'no'")) == "ok");
    CHECK(bar.one("SELECT count(*) FROM pours") == "1");
}

TEST_CASE("No revision lets SQLite skip or replace a pour without an error") {
    UserJournal bar;
    const std::string ignoring = " NOT NULL on /**/ conflict ignore DEFAULT 1";
    CHECK(bar.attempt("ALTER TABLE pours ADD a" + ignoring) == "revision_sql_forbidden");
    bar.exec("ALTER TABLE pours ADD by_hand" + ignoring);
    CHECK(bar.attempt("ALTER TABLE pours ADD b" + ignoring) == "revision_sql_forbidden");
    CHECK(
        bar.attempt(
            "ALTER TABLE pours ADD c NOT NULL ON CONFLICT REPLACE DEFAULT 'on conflict ignore'"
        ) == "ok"
    );
    for (const std::string verb : {"INSERT OR IGNORE", "INSERT OR REPLACE", "REPLACE"}) {
        bar.options.shipped_sql = verb + " INTO pours (client_tx_id) VALUES (?)";
        for (const char* sql :
             {"ALTER TABLE pours ADD d CHECK (d > 0)",
              "ALTER TABLE pours ADD e NOT NULL DEFAULT 1",
              "CREATE UNIQUE INDEX i ON [Pours] (short_id)"}) {
            CHECK(bar.attempt(sql) == "revision_sql_forbidden");
        }
    }
    CHECK(bar.attempt(add_glass) == "ok");
}

TEST_CASE("A revision that fails on this journal's data names the statement") {
    UserJournal bar;
    CHECK(
        bar.attempt(std::string(add_glass) + "CREATE UNIQUE INDEX i ON pours (status)") ==
        "revision_failed"
    );
    CHECK_THAT(bar.message, Catch::Contains("rev1.sql:7: UNIQUE"));
    CHECK_FALSE(bar.waiting);
    CHECK_FALSE(bar.has_column("glass"));
}

TEST_CASE("A revision's time is limited") {
    UserJournal bar;
    SECTION("for a transaction") {
        bar.options.migrate.deadline = std::chrono::milliseconds(20);
        bar.options.migrate.steps->swap_deadline = std::chrono::milliseconds(20);
    }
    SECTION("in total, even with --writer-stopped") {
        bar.options.migrate.deadline.reset();
        bar.options.time_limit = std::chrono::milliseconds(50);
    }
    CHECK(bar.attempt(std::string(endless_rows) + "SELECT count(*) FROM n") == "revision_too_slow");
    CHECK_FALSE(bar.waiting);
}

TEST_CASE("A test of the tap's writes that runs out of time switches no check off") {
    UserJournal bar;
    const auto stall = fmt::format(
        "CREATE TRIGGER slow AFTER INSERT ON pours BEGIN SELECT count(*) FROM ({}SELECT i FROM n); "
        "END",
        endless_rows
    );
    SECTION("an upgrade waits") {
        bar.exec(stall);
        CHECK(bar.attempt(trigger_before("INSERT", "1", "ABORT, 'no'")) == "probe_timeout");
        CHECK(bar.waiting);
    }
    SECTION("a downgrade keeps a column in use") {
        REQUIRE(bar.attempt(add_glass, drop_glass) == "ok");
        bar.pour("glass", "'pint'");
        bar.acknowledge();
        bar.exec(stall);
        CHECK(bar.downgrade() == "column_in_use");
    }
    SECTION("a downgrade can remove the slow trigger") {
        REQUIRE(bar.attempt("SELECT 1", "DROP TRIGGER IF EXISTS slow") == "ok");
        bar.exec(stall);
        CHECK(bar.downgrade() == "ok");
    }
}

TEST_CASE("A revision's growth, values and columns are limited") {
    UserJournal bar;
    bar.options.migrate.deadline.reset();
    CHECK(
        bar.attempt(fmt::format(
            "CREATE TABLE big AS {} SELECT zeroblob(1000000) FROM n LIMIT 18", endless_rows
        )) == "revision_too_large"
    );
    CHECK(bar.attempt("SELECT randomblob(1048577)") == "revision_failed");
    CHECK(bar.attempt("SELECT randomblob(1048576)") == "ok");
    CHECK(bar.attempt("ALTER TABLE pours ADD " + std::string(65, 'c')) == "revision_sql_forbidden");
    std::string columns;
    for (std::size_t length = 1; length <= 64; ++length) {
        columns += "ALTER TABLE pours ADD " + std::string(length, 'c') + ";";
    }
    CHECK(bar.attempt(columns) == "ok");
    CHECK(bar.attempt(add_glass) == "revision_sql_forbidden");
}

}  // namespace tapline::test
