// Applying, reverting and verifying the user's revisions, and what makes a device wait.
#include <catch2/catch.hpp>

#include "agent/journal/file/backup.hpp"
#include "agent/journal/journal.hpp"
#include "agent/journal/revisions/verify.hpp"
#include "agent/journal/schema/adoption/raise.hpp"
#include "common/revision/digest.hpp"
#include "tests/sqlite/user_journal.hpp"

namespace tapline::test {

TEST_CASE("User revisions are logged, and a downgrade keeps later pours and their hashes") {
    UserJournal bar;
    REQUIRE(bar.attempt(add_glass, drop_glass) == "ok");
    bar.pour();
    REQUIRE(bar.attempt("CREATE INDEX by_glass ON pours (glass)", "DROP INDEX by_glass") == "ok");
    bar.pour();
    const auto state = bar.state();
    const std::vector digests{revision::digest(bar.chain[0]), revision::digest(bar.chain[1])};
    CHECK(state.chain_digest() == revision::chain_digest(digests));
    CHECK(state.revision_at(12).empty());
    CHECK(state.revision_at(13) == "rev1");
    CHECK(state.revision_at(14) == "rev2");
    const auto hash = journal::Journal::open(bar.file)->hash_at(14);
    REQUIRE(hash);

    bar.chain.clear();
    REQUIRE(bar.downgrade("base") == "ok");
    CHECK(bar.report.revisions == std::vector<std::string>{"rev2", "rev1"});
    CHECK(bar.state().head().empty());
    CHECK_FALSE(bar.has_column("glass"));
    CHECK(journal::Journal::open(bar.file)->hash_at(14) == hash);
}

TEST_CASE("A revision can create, fill, rebuild, rename and drop the user's own objects") {
    UserJournal bar;
    const auto outcome = bar.attempt(
        R"(
        CREATE TABLE glasses (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE, old TEXT);
        INSERT INTO glasses (name) SELECT value FROM json_each('["pint", "half"]');
        -- tapline: rebuild table=glasses drop="old"
        CREATE TABLE glasses (id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT NOT NULL UNIQUE);
        CREATE VIEW names AS SELECT name FROM glasses;
        ALTER TABLE glasses RENAME TO sizes;
        ALTER TABLE main."Pours" ADD [my size] INTEGER NOT NULL DEFAULT 0 CHECK ([my size] >= 0);
        UPDATE pours SET [my size] = 1;
        UPDATE pours SET [my size] = 2;
        ALTER TABLE pours RENAME `my size` TO size;
        ALTER TABLE pours ADD COLUMN litres AS (volume_ml / 1000.0);
        CREATE TABLE audit (id TEXT PRIMARY KEY);
        CREATE TRIGGER audited AFTER INSERT ON pours BEGIN
            INSERT INTO audit VALUES (NEW.client_tx_id);
        END;)",
        "DROP TRIGGER audited; DROP TABLE audit; DROP VIEW names; DROP TABLE sizes;"
        "ALTER TABLE pours DROP size; ALTER TABLE pours DROP litres"
    );
    INFO(bar.message);
    REQUIRE(outcome == "ok");
    CHECK(bar.one("SELECT count(*) FROM names") == "2");
    CHECK(bar.one("SELECT count(*), sum(size) FROM pours") == "12|24");
    CHECK(bar.one("SELECT count(*) FROM audit") == "0");
    CHECK(bar.downgrade() == "ok");
}

TEST_CASE("Unacknowledged values are neither dropped nor overwritten") {
    const std::string sql = GENERATE(
        as<std::string>{},
        "ALTER TABLE pours DROP COLUMN glass",
        "ALTER TABLE pours RENAME glass TO cup; ALTER TABLE pours DROP cup",
        "ALTER TABLE pours DROP 'GLASS'; ALTER TABLE pours ADD glass TEXT",
        "UPDATE OR IGNORE pours SET glass = upper(glass)",
        "ALTER TABLE pours RENAME glass TO cup; UPDATE pours SET cup = NULL",
        "-- tapline: batch table=pours key=seq rows=5 while=\"glass IS NOT 'x'\"\nUPDATE pours SET "
        "glass = 'x' WHERE seq IN :keys AND rowid IN (:keys)"
    );
    INFO(sql);
    UserJournal bar;
    REQUIRE(bar.attempt(add_glass, drop_glass) == "ok");
    bar.pour("glass", "'pint'");
    bar.pour_without_values();
    CHECK(bar.attempt(sql) == "unacknowledged_values");
    CHECK(bar.waiting);
    CHECK(bar.downgrade() == "unacknowledged_values");
    CHECK(bar.one("SELECT group_concat(glass) FROM pours") == "pint");
    bar.acknowledge();
    CHECK(bar.attempt(sql) == "ok");
}

TEST_CASE("A value that arrives after the rehearsal is protected too") {
    UserJournal bar;
    REQUIRE(bar.attempt(add_glass) == "ok");
    bar.options.backup = true;
    bar.options.migrate.progress = [&](std::string_view stage) {
        if (stage == "backup") {
            bar.pour("glass", "'pint'");
        }
    };
    CHECK(bar.attempt(drop_glass) == "unacknowledged_values");
    CHECK(journal::whole_backups(bar.file).empty());
}

TEST_CASE("An open journal sends a renamed column under its new name") {
    UserJournal bar(0);
    REQUIRE(bar.attempt(add_glass) == "ok");
    bar.pour("glass", "'pint'");
    bar.pour_without_values();
    const auto open = journal::Journal::open(bar.file);
    const auto in_flight = open->next_batch(0, {}, {});
    bar.write("ALTER TABLE pours RENAME glass TO cup; UPDATE pours SET cup = coalesce(cup, '?')");
    journal::apply_user_revision(bar.file, bar.chain.back(), bar.options);
    const auto again = open->next_batch(0, {}, {});
    CHECK(again->hash == in_flight->hash);
    CHECK(again->rows.at(0).more.at(0).name == "cup");
    CHECK(std::get<Text>(again->rows.at(0).more.at(0).value).bytes == "pint");
}

TEST_CASE("A column stays until the tap has stopped writing it") {
    UserJournal bar;
    REQUIRE(bar.attempt(add_glass) == "ok");
    bar.pour("glass", "'pint'");
    bar.acknowledge();
    CHECK(bar.attempt("ALTER TABLE pours RENAME glass TO cup") == "column_in_use");
    CHECK_THAT(bar.hint, Catch::Contains("add the new column"));
    CHECK(bar.waiting);
    SECTION("A fill doesn't hide the tap's use") {
        REQUIRE(bar.attempt("UPDATE pours SET glass = '?'") == "ok");
        CHECK(bar.attempt(drop_glass) == "column_in_use");
        bar.pour_without_values(19);
        CHECK(bar.attempt(drop_glass) == "column_in_use");
        bar.pour();
    }
    SECTION("With a registered INSERT that omits it, one pour is enough") {
        bar.options.migrate.writer_statements = {"INSERT INTO pours (client_tx_id) VALUES (?)"};
        CHECK(bar.attempt(drop_glass) == "column_in_use");
        bar.pour();
    }
    SECTION("A tap that often binds NULL needs more pours") {
        bar.pour_without_values(11);
        bar.pour("glass", "'half'");
        bar.pour_without_values(22);
        bar.acknowledge();
        CHECK(bar.attempt(drop_glass) == "column_in_use");
        bar.pour();
    }
    SECTION("--writer-stopped skips the check") {
        bar.options.migrate.deadline.reset();
    }
    CHECK(bar.attempt(drop_glass) == "ok");
}

TEST_CASE("A column that was added by hand is taken over, and outlives the downgrade") {
    UserJournal bar;
    bar.exec("alter table pours add \"glass\"  text");
    bar.pour("glass", "'pint'");
    CHECK(bar.attempt("ALTER TABLE pours ADD glass INTEGER") == "column_exists");
    REQUIRE(bar.attempt(add_and_fill_glass, drop_glass) == "ok");
    REQUIRE(bar.downgrade() == "ok");
    CHECK(bar.one("SELECT glass FROM pours WHERE seq = 13") == "pint");
    REQUIRE(bar.upgrade() == "ok");
    bar.exec(drop_glass);
    CHECK(bar.attempt(drop_glass) == "ok");
}

TEST_CASE("The probation notices a tap that can't write any more, and the downgrade repairs it") {
    UserJournal bar;
    bar.options.migrate.writer_statements = {"INSERT INTO pours (never_there) VALUES (?)"};
    REQUIRE(
        bar.attempt(
            "CREATE TABLE closed (x); CREATE TRIGGER gate BEFORE INSERT ON pours WHEN EXISTS "
            "(SELECT 1 FROM closed) BEGIN SELECT RAISE(ROLLBACK, 'closed'); END;",
            "DROP TRIGGER gate; DROP TABLE closed"
        ) == "ok"
    );
    const auto probe = [&] {
        journal::probe_tap_writes(bar.file, bar.options.migrate.writer_statements);
    };
    CHECK(bar.outcome_of(probe) == "ok");
    bar.exec("INSERT INTO closed VALUES (1)");
    CHECK(bar.outcome_of(probe) == "breaks_writer");
    CHECK(journal::revert_user_revision(bar.file, bar.options).current.empty());
    bar.pour();
    CHECK(bar.one("SELECT count(*) FROM pours") == "13");
}

TEST_CASE("Local commands respect central's schema, its minimum and the applied digests") {
    UserJournal bar;
    bar.write(add_glass, drop_glass, "-- Requires Central: app_glass");
    journal::remember_central(bar.file, {"t0017_pour_values", ""});
    CHECK(bar.upgrade() == "central_not_ready");
    journal::remember_central(bar.file, {"t0017_pour_values", "", "rev1", {"app_glass"}});
    REQUIRE(bar.upgrade() == "ok");
    CHECK(bar.downgrade() == "below_minimum");
    bar.chain.clear();
    bar.write("SELECT 1", "", "-- Irreversible: no way back");
    CHECK(bar.upgrade() == "revision_changed");
    CHECK(journal::stamp_user_file(bar.file, bar.chain, "head").current == "rev1");
    CHECK(bar.upgrade() == "ok");
    CHECK(bar.downgrade() == "irreversible");
}

TEST_CASE("Three backups of user revisions are kept, and other backups are left alone") {
    UserJournal bar;
    journal::Database database(bar.file);
    const auto other = journal::make_backup(database);
    bar.options.backup = true;
    for (int i = 0; i < 4; ++i) {
        REQUIRE(bar.attempt("SELECT 1") == "ok");
    }
    CHECK(journal::whole_backups(bar.file).size() == 4);
    CHECK(std::filesystem::exists(other));
    CHECK(std::filesystem::exists(bar.report.backup.value()));
}

TEST_CASE("Verification runs up, down, up and finds an incomplete downgrade") {
    UserJournal bar;
    bar.write(add_and_fill_glass, drop_glass);
    bar.write("CREATE TABLE notes (x)");
    bar.write("SELECT 1");
    const bool on_copy = GENERATE(false, true);
    const auto results = journal::verify_user_revisions(
        bar.chain,
        on_copy ? std::optional(bar.file) : std::nullopt,
        {"INSERT INTO pours (client_tx_id, glass) VALUES (?, ?)"}
    );
    REQUIRE(results.size() == 2);
    CHECK(results[0].passed.size() == 3);
    CHECK(results[1].failure.value().code() == "downgrade_differs");
    CHECK_FALSE(bar.has_column("glass"));
}

TEST_CASE("A rollback waits for an unacknowledged default, unless the pour is older") {
    UserJournal bar;
    REQUIRE(bar.attempt("ALTER TABLE pours ADD glass TEXT DEFAULT 'pint'", drop_glass) == "ok");
    REQUIRE(bar.downgrade() == "ok");
    REQUIRE(bar.upgrade() == "ok");
    bar.pour("glass", "'pint'");
    CHECK(bar.downgrade() == "unacknowledged_values");
    bar.acknowledge();
    CHECK(bar.downgrade() == "ok");
}

TEST_CASE("A new device catches up on a rename whose result its tap has created") {
    UserJournal bar;
    bar.options.migrate.steps->at_once = GENERATE(false, true);
    bar.exec("ALTER TABLE pours ADD size TEXT");
    bar.pour("size", "'pint'");
    REQUIRE(bar.attempt(add_and_fill_glass) == "ok");
    REQUIRE(bar.attempt("ALTER TABLE pours RENAME glass TO size") == "ok");
    CHECK_FALSE(bar.has_column("glass"));
    CHECK(bar.one("SELECT group_concat(size) FROM pours") == "pint");

    REQUIRE(bar.attempt(add_glass) == "ok");
    CHECK(bar.attempt("ALTER TABLE pours RENAME glass TO size") == "revision_failed");
    bar.exec("ALTER TABLE pours ADD cup TEXT");
    CHECK(bar.attempt("ALTER TABLE pours RENAME size TO cup") == "column_exists");
}

TEST_CASE("A baseline revision makes the tap's objects known, and its downgrade leaves them") {
    UserJournal bar;
    bar.exec("CREATE TABLE Events (a); INSERT INTO events VALUES (7); CREATE INDEX i ON events (a)"
    );
    bar.write("ALTER TABLE events ADD b");
    const auto unknown = journal::verify_user_revisions(bar.chain, {}, {});
    CHECK_THAT(unknown.at(0).failure.value().hint(), Catch::Contains("baseline"));
    bar.chain.clear();
    bar.write(
        "CREATE TABLE IF NOT EXISTS main.[events] (a); CREATE TABLE IF NOT EXISTS fresh (a);"
        "CREATE INDEX IF NOT EXISTS i ON events (a)",
        "DROP INDEX i; DROP TABLE IF EXISTS events; DROP TABLE fresh"
    );
    bar.write("ALTER TABLE events ADD b", "ALTER TABLE events DROP b");
    CHECK_FALSE(journal::verify_user_revisions(bar.chain, {}, {}).back().failure);
    REQUIRE(bar.upgrade() == "ok");
    REQUIRE(bar.downgrade("base") == "ok");
    CHECK(bar.one("SELECT * FROM events INDEXED BY i WHERE a = 7") == "7");
    CHECK(bar.one("SELECT count(*) FROM sqlite_schema WHERE name = 'fresh'") == "0");
}

TEST_CASE("Verification says what to do instead of a rename") {
    UserJournal bar;
    bar.write(add_glass, drop_glass);
    bar.write("ALTER TABLE pours RENAME glass TO cup", "ALTER TABLE pours RENAME cup TO glass");
    const auto results = journal::verify_user_revisions(bar.chain, {}, {});
    CHECK_THAT(results.at(1).notes.at(0), Catch::Contains("add the new column"));
}

}  // namespace tapline::test
