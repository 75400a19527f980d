// Connecting a program's own table, and reading its file.
#include <catch2/catch.hpp>

#include "agent/own_table/expression.hpp"
#include "agent/own_table/snapshot.hpp"
#include "tests/sqlite/own_table.hpp"

namespace tapline::test {

TEST_CASE("The user says which earlier rows are unpaid, and connecting again copies nothing") {
    OwnTable own;
    own.exec(own.insert("100") + own.insert("200", "5"));
    CHECK(own.connect() == "unpaid_unknown");
    own.request.is_trial = true;
    CHECK(own.connect("1") == "ok");
    CHECK(own.report.copied_ml == 300);
    own.request.is_trial = false;
    CHECK(own.connect("id > 1") == "ok");
    CHECK(own.connect("1") == "ok");
    own.exec(own.insert("300"));
    CHECK(own.connect("0") == "ok");
    CHECK(own.sent() == "200 300");
}

TEST_CASE("Repeating the command makes no corrected row a new pour") {
    OwnTable own;
    own.exec(own.insert("100"));
    REQUIRE(own.connect("stars IS NULL") == "ok");
    own.exec("UPDATE log SET ml = 150");
    CHECK(own.connect(GENERATE("stars IS NULL", "1")) == "ok");
    CHECK(own.sent() == "100 150?");
}

TEST_CASE("Another key may have the values of the earlier one") {
    OwnTable own("log (id INTEGER PRIMARY KEY, ml, at, ticket UNIQUE AS (id + 1))", false);
    REQUIRE(own.connect() == "ok");
    own.write(own.insert("500") + own.insert("500") + own.insert("500"));
    own.request.definition.key = "ticket";
    CHECK(own.connect() == "ok");
    own.write(own.insert("300"));
    CHECK(own.sent() == "500 500 500 300");
}

TEST_CASE("Earlier rows with the same values are all unpaid") {
    OwnTable own;
    own.exec("INSERT INTO log (ml, at) VALUES (500, '2026-01-01 20:00'), (500, '2026-01-01 20:00')"
    );
    CHECK(own.connect("1") == "ok");
    CHECK(own.sent() == "500 500");
}

TEST_CASE("After an undo, only the rows that were written since are asked for") {
    OwnTable own;
    REQUIRE(own.connect() == "ok");
    own.write(own.insert("100"));
    journal::Database database(own.journal);
    own_table::disconnect(database, "");
    own.write(own.insert("200"));
    CHECK(own.sent() == "100");
    CHECK(own.connect() == "unpaid_unknown");
    CHECK(own.connect("1") == "ok");
    CHECK(own.sent() == "100 200");
}

TEST_CASE("Another key, unit or column sends no row again") {
    OwnTable own("log (id INTEGER PRIMARY KEY, ml, at, name UNIQUE, exact)", GENERATE(true, false));
    REQUIRE(own.connect() == "ok");
    own.write(
        "INSERT INTO log VALUES (1, 100, 1790000000, '2', 110), (2, 200, 1790000100, 'b', 220)"
    );
    own.request.definition.key = "name";
    own.request.definition.values["volume_ml"] = "exact * 2";
    CHECK(own.connect() == "ok");
    own.write("INSERT INTO log VALUES (3, 300, 1790000200, 'c', 330)");
    CHECK(own.sent() == "100 200 660");
}

TEST_CASE("A table named pours with a composite key can be connected") {
    const std::string kind = GENERATE("", "WITHOUT ROWID");
    OwnTable own("pours (ml, day, tap BLOB, PRIMARY KEY (tap, day)) " + kind, false);
    own.request.definition.table = "pours";
    own.request.definition.key = "day, tap";
    REQUIRE(own.connect() == "ok");
    own.write("INSERT INTO pours VALUES (100, 'a,b', x'00'), (200, 'a', x'01')");
    own.write("REPLACE INTO pours SELECT * FROM pours; INSERT INTO pours VALUES (300, '', x'00')");
    CHECK(own.sent() == "100 200 300");
}

TEST_CASE("What can't work is refused") {
    const auto [setup, value, code] = GENERATE(table<std::string, std::string, std::string>({
        {"", "end_ts=datetime('now')", "bad_expression"},
        {"", "volume_ml=\"missing\"", "bad_expression"},
        {"", "volume_ml=(SELECT 1)", "bad_expression"},
        {"CREATE TABLE other (a)", "volume_ml=ml IN other", "bad_expression"},
        {"", "volume_ml=sum(ml)", "bad_expression"},
        {"", "volume_ml=1) --", "bad_expression"},
        {"", "volume_ml=1" + std::string(own_table::max_expression_bytes, ' '), "bad_expression"},
        {"", "end_ts=datetime()", "bad_expression"},
        {"", "volume_ml=printf('%d', ml)", "bad_expression"},
        {"", "status=1", "bad_value"},
        {"DROP TABLE log", "tap_id=1", "no_such_table"},
        {"DROP TABLE log; CREATE TABLE log (id, ml, at)", "tap_id=1", "unstable_key"},
        {"INSERT INTO log (ml) VALUES (0.5)", "tap_id=1", "wrong_unit"},
        {"INSERT INTO log (ml) VALUES (500)", "volume_ml=ml * 1000", "wrong_unit"},
        {"", "tap_id=id", "rows_not_kept"},
        {"INSERT INTO log (id) VALUES (9); DELETE FROM log", "tap_id=1", "rows_not_kept"},
    }));
    CAPTURE(setup, value);
    OwnTable own("log (id INTEGER PRIMARY KEY AUTOINCREMENT, ml, at)");
    own.exec(setup);
    const std::size_t equals = value.find('=');
    own.request.definition.values[value.substr(0, equals)] = value.substr(equals + 1);
    CHECK(own.connect("1") == code);
    CHECK(own.sent().empty());
}

TEST_CASE("Resending copies pruned pours with their first ids, and no row that was never sent") {
    OwnTable own(log_table, GENERATE(true, false));
    own.exec(own.insert("100"));
    REQUIRE(own.connect("0") == "ok");
    own.write(own.insert("200") + own.insert("300"));
    Plain journal(own.journal);
    const char* ids = "SELECT client_tx_id FROM pours ORDER BY 1";
    const auto first_ids = journal.rows(ids);
    journal.exec("UPDATE tapline_journal SET prunable_through = 1; DELETE FROM pours WHERE seq = 1"
    );
    own.request.resend = "1";
    CHECK(own.connect() == "ok");
    CHECK(own.report.not_resent_keys == std::vector<std::string>{"1"});
    CHECK(own.sent() == "300 200");
    CHECK(journal.rows(ids) == first_ids);
}

TEST_CASE("A file that can't be read is a problem with its cause, until it can") {
    const char* newer_syntax =
        "PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = replace(sql, 'stars', 'stars "
        "DEFAULT (1 ^^ 2)')";
    const auto [change, cause] = GENERATE_COPY(table<std::string, std::string>({
        {newer_syntax, "can't read the table log: "},
        {"ALTER TABLE log RENAME ml TO millilitres", "no such column: ml"},
        {"ALTER TABLE log RENAME TO history", "no ordinary table log"},
        {"PRAGMA writable_schema = ON; UPDATE sqlite_schema SET rootpage = 2000", "malformed"},
        {"", "can't be opened: No such file"},
    }));
    OwnTable own;
    REQUIRE(own.connect() == "ok");
    own.exec(own.insert("100"));
    const auto saved = own.dir / "saved.db";
    std::filesystem::copy(own.file, saved);
    own.exec(change);
    if (change.empty()) {
        std::filesystem::remove(own.file);
    }
    own.follow(own_table::failure_patience);
    CHECK(own.problem().empty());
    own.follow();
    CHECK_THAT(own.problem(), Catch::Contains(cause));
    std::filesystem::rename(saved, own.file);
    own.follow();
    CHECK(own.problem().empty());
    CHECK(own.sent() == "100");
}

TEST_CASE("Another table's newer syntax is no obstacle") {
    OwnTable own;
    REQUIRE(own.connect() == "ok");
    own.write(
        own.insert("100") +
        "CREATE TABLE other (a); PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = "
        "'CREATE TABLE other (a DEFAULT (1 ^^ 2))' WHERE name = 'other'"
    );
    CHECK(own.sent() == "100");
}

TEST_CASE("A reading that a commit overlaps doesn't count, in any journal mode") {
    const std::string mode = GENERATE("DELETE", "TRUNCATE", "PERSIST", "MEMORY", "OFF", "WAL");
    OwnTable own;
    const std::string pour = "PRAGMA journal_mode = " + mode + ";" + own.insert("100");
    own.exec(pour);
    int attempts = 0;
    std::int64_t rows = 0;
    own_table::read_whole(own.file, [&](journal::Database& database) {
        rows = database.integer("SELECT count(*) FROM log");
        if (++attempts == 1) {
            own.exec(pour);
        }
    });
    CHECK(attempts == 2);
    CHECK(rows == 2);
    const auto write = [&](journal::Database&) { own.exec("PRAGMA synchronous = OFF;" + pour); };
    CHECK_THROWS_WITH(own_table::read_whole(own.file, write), Catch::Contains("being written"));
}

TEST_CASE("A follower writes nothing while no pour comes") {
    OwnTable own;
    REQUIRE(own.connect() == "ok");
    own.write(own.insert("100"));
    Plain journal(own.journal);
    const std::string version = journal.one("PRAGMA data_version");
    own.write("UPDATE log SET stars = 3");
    own.restart();
    own.follow();
    CHECK(journal.one("PRAGMA data_version") == version);
}

TEST_CASE("A file's journal is found through links, and only once it is published") {
    OwnTable own;
    const auto state = own.dir / "state";
    std::filesystem::rename(own.file, own.dir / "moved.db");
    std::filesystem::create_symlink(own.dir / "moved.db", own.file);
    CHECK(own_table::journal_of(own.file, state) == own.journal);
    CHECK(own_table::journal_of(own.dir / "moved.db", state) == own.journal);
    const auto other = own.dir / "other.db";
    Plain(other).exec("CREATE TABLE log (a)");
    const own_table::NewDirectory directory(other, state);
    CHECK(own_table::journal_of(other, state) == other);
}

}  // namespace tapline::test
