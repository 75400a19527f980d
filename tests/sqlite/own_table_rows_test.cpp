// Which rows of a program's own table are new pours.
#include <catch2/catch.hpp>

#include "tests/sqlite/own_table.hpp"

namespace tapline::test {

using namespace std::chrono_literals;

TEST_CASE("Unchanged values are never a new pour") {
    const bool has_time = GENERATE(true, false);
    const std::string change = GENERATE(
        "INSERT INTO log SELECT * FROM log WHERE true ON CONFLICT (id) DO UPDATE SET stars = 4",
        "REPLACE INTO log SELECT id, ml, at, 5 FROM log",
        "CREATE TABLE next (stars, at TEXT, ml REAL, id TEXT PRIMARY KEY) WITHOUT ROWID; INSERT "
        "INTO next SELECT stars, at, ml, id FROM log; DROP TABLE log; ALTER TABLE next RENAME TO "
        "log",
        "UPDATE log SET at = strftime('%Y-%m-%dT%H:%M:%SZ', at, 'unixepoch')",
        "VACUUM"
    );
    CAPTURE(has_time, change);
    OwnTable own(log_table, has_time);
    own.exec(own.insert("100"));
    REQUIRE(own.connect("0") == "ok");
    own.write(own.insert("200") + own.insert("200"));
    own.write(change);
    own.write(own.insert("400", "4"));
    CHECK(own.sent() == "200 200 400");
    CHECK(own.problem().empty());
}

TEST_CASE("Rows that a restore brings back are known, however long they were gone") {
    OwnTable own(log_table, GENERATE(true, false));
    REQUIRE(own.connect() == "ok");
    own.write(own.insert("100") + own.insert("200"));
    own.write("CREATE TABLE saved AS SELECT * FROM log; DELETE FROM log");
    own.write("INSERT INTO log SELECT * FROM saved");
    CHECK(own.sent() == "100 200");
}

TEST_CASE("Rows with a time are known under new keys, and a second copy waits") {
    OwnTable own;
    REQUIRE(own.connect() == "ok");
    own.write(own.insert("100") + own.insert("200") + own.insert("300"));
    own.write("DELETE FROM log WHERE id = 1; UPDATE log SET id = id - 1");
    own.write("UPDATE log SET id = id + 2");
    CHECK(own.sent() == "100 200 300");
    own.write("INSERT INTO log (ml, at) SELECT ml, at FROM log WHERE ml = 200");
    CHECK(own.sent() == "100 200 300 200?");
}

TEST_CASE("Rows without a time wait when they come back under new keys") {
    const std::string key = GENERATE("id + 2", "id - 500", "hex(randomblob(8))");
    OwnTable own("log (id PRIMARY KEY, ml, at)", false);
    REQUIRE(own.connect() == "ok");
    own.write(own.insert("100", "501") + own.insert("200", "502"));
    own.write("UPDATE log SET id = " + key);
    CHECK(own.sent() == "100 200 100? 200?");
}

TEST_CASE("Rows whose times were all corrected wait") {
    OwnTable own;
    REQUIRE(own.connect() == "ok");
    own.write(own.insert("100") + own.insert("200"));
    own.write("UPDATE log SET at = at + 7013");
    CHECK(own.sent() == "100 200 100? 200?");
}

TEST_CASE("A row that was pruned before the connection waits if a restore brings it back") {
    OwnTable own;
    own.exec(own.insert("200", "2"));
    REQUIRE(own.connect("1") == "ok");
    own.write("INSERT INTO log (id, ml, at) VALUES (1, 100, 1780000000)");
    CHECK(own.sent() == "200 100?");
}

TEST_CASE("After a migration to litres, nothing is sent as millilitres") {
    OwnTable own;
    own.fill(own_table::rows_per_slice);
    REQUIRE(own.connect("0") == "ok");
    own.write("UPDATE log SET ml = ml / 1000.0;" + own.insert("1.0"));
    CHECK(own.sent() == "1, which may not be in millilitres");
    CHECK(own.connect("1") == "wrong_unit");
    own.request.definition.values["volume_ml"] = "ml * 1000";
    CHECK(own.connect("1") == "ok");
    own.write(own.insert("0.5"));
    CHECK(own.sent() == "1, which may not be in millilitres 500");
}

TEST_CASE("A condition neither drops a text nor hides a program that deletes its rows") {
    OwnTable own("log (id INTEGER PRIMARY KEY AUTOINCREMENT, ml, at)");
    own.request.definition.condition = "ml * 1 > 0";
    REQUIRE(own.connect() == "ok");
    own.write(own.insert("'0,5'"));
    CHECK(own.sent() == "0,5");
    for (int pour = 0; pour < 2; ++pour) {
        own.write("DELETE FROM log;" + own.insert("0"));
    }
    CHECK_THAT(own.problem(), Catch::Contains("delete or overwrite"));
}

TEST_CASE("A reused key with a new time is a new pour, and any other change waits") {
    const auto [change, sent] = GENERATE(table<std::string, std::string>({
        {"ml = 300, at = at + 5", "300"},
        {"at = at + 500", "100"},
        {"ml = 300", "300?"},
        {"at = at + 30", "100?"},
        {"at = at + 3600", "100?"},
        {"at = NULL", "100?"},
        {"stars = 7", "100?"},
    }));
    CAPTURE(change);
    OwnTable own;
    own.request.definition.values["price_cents"] = "stars";
    REQUIRE(own.connect() == "ok");
    own.write(own.insert("100"));
    own.write(own.insert("200"));
    own.write("UPDATE log SET " + change + " WHERE id = 1");
    own.restart();
    own.follow();
    CHECK(own.sent() == "100 200 " + sent);
}

TEST_CASE("A row that is updated as the beer flows waits once, with its last volume") {
    OwnTable own;
    REQUIRE(own.connect() == "ok");
    own.exec(own.insert("50"));
    for (int step = 0; step < 5; ++step) {
        own.follow(own_table::settle_time / 2);
        own.exec("UPDATE log SET ml = ml + 50, at = at + 1");
    }
    own.follow();
    CHECK(own.sent() == "50 300?");
}

TEST_CASE("Without a time, a key is free for another pour once its row was seen gone") {
    OwnTable own(log_table, false);
    REQUIRE(own.connect() == "ok");
    for (const char* volume : {"100", "200", "200"}) {
        own.write("DELETE FROM log");
        own.write(own.insert(volume));
    }
    CHECK(own.sent() == "100 200 200?");
    CHECK_THAT(own.problem(), Catch::Contains("delete or overwrite"));
    own.write(own.insert("300"));
    CHECK(own.problem().empty());
}

TEST_CASE("A row is copied when its condition first holds") {
    OwnTable own;
    own.request.definition.condition = "stars";
    own.exec(own.insert("100"));
    REQUIRE(own.connect() == "ok");
    own.write(own.insert("0") + "UPDATE log SET ml = 200 WHERE id = 2");
    CHECK(own.sent().empty());
    own.write("UPDATE log SET stars = 1");
    CHECK(own.sent() == "100 200");
}

TEST_CASE("An appended row is copied at the next poll, and an old one by the sweep") {
    OwnTable own;
    own.fill(5 * own_table::rows_per_slice);
    REQUIRE(own.connect("0") == "ok");
    own.exec("UPDATE log SET ml = 777 WHERE id = 4000;" + own.insert("555"));
    own.follow(own_table::poll_period);
    CHECK(own.sent() == "555");
    own.follow(20s);
    CHECK(own.sent() == "555 777?");
}

TEST_CASE("A migration that changes very many rows stops the copying until a person answers") {
    OwnTable own;
    own.fill(own_table::rows_per_slice);
    REQUIRE(own.connect("0") == "ok");
    own.write("UPDATE log SET ml = ml * 2");
    own.write(own.insert("555"));
    CHECK(own.sent().empty());
    CHECK_THAT(own.problem(), Catch::Contains("more than 500 of its old rows have changed"));
    CHECK(own.connect() == "unpaid_unknown");
    CHECK(own.connect("1") == "ok");
    CHECK(own.report.sent_before == own_table::rows_per_slice);
    CHECK(own.sent() == "555");
    CHECK(own.problem().empty());
}

TEST_CASE("Keys that show a row which was deleted unread are reported") {
    const auto [key, id, is_reported] = GENERATE(table<std::string, std::string, bool>({
        {"AUTOINCREMENT", "NULL", true},
        {"AUTOINCREMENT, name UNIQUE", "NULL", false},
        {"", "4", true},
        {"", "1790000000", false},
    }));
    OwnTable own("log (id INTEGER PRIMARY KEY " + key + ", ml, at)");
    REQUIRE(own.connect() == "ok");
    own.write(own.insert("100") + own.insert("200"));
    own.write(own.insert("300", id) + (id == "NULL" ? "DELETE FROM log WHERE id = 3" : ""));
    CHECK(own.problem().contains("has given 1 key from 3 to") == is_reported);
    CHECK(own.connect() == "ok");
    CHECK(own.problem().empty());
}

TEST_CASE("A row without a key is reported, and sent once it has one") {
    OwnTable own("log (id TEXT PRIMARY KEY, ml, at)");
    REQUIRE(own.connect() == "ok");
    own.write(own.insert("100"));
    CHECK_THAT(own.problem(), Catch::Contains("1 unsent row without a key"));
    own.write("UPDATE log SET id = 'a'");
    CHECK(own.sent() == "100");
    CHECK(own.problem().empty());
}

TEST_CASE("Text never becomes a volume by accident") {
    const auto [expression, stored, sent] = GENERATE(table<std::string, std::string, std::string>({
        {"ml * 1000", "'0,5'", "0,5"},
        {"ml * 1000", "'0.5'", "500"},
        {"ml", "'1 250'", "1 250"},
        {"+ml", "'error'", "error"},
        {"round(ml)", "'1 250'", "1 250"},
        {"CAST(ml AS INTEGER)", "'500 ml'", "500 ml"},
        {"1000 * (coalesce(ml, 0))", "'error'", "error"},
        {"replace(ml, ',', '.') * 1000", "'0,5'", "500"},
        {"replace(ml, ',', '.') * 1000", "'1.250,5'", "1.250.5"},
        {"ml ->> '$.l' * 1e3", "'{\"l\": \"0,5\"}'", "0,5"},
        {"ml ->> '$.l' * 1e3", "'{\"l\": 0.5}'", "500"},
        {"json_extract(ml, '$.ml')", "'{'", "malformed JSON"},
        {"CASE ml WHEN 'pint' THEN 568 ELSE ml * 10 END - 0", "'pint'", "568"},
        {"CASE WHEN ml LIKE '%oz' THEN rtrim(ml, 'oz') * 30 END", "'10oz'", "300"},
        {"length(ml)", "zeroblob(2e6) || ''", "string or blob too big"},
        {"ml", "0.5", "0.5, which may not be in millilitres"},
    }));
    CAPTURE(expression, stored);
    OwnTable own;
    own.request.definition.values["volume_ml"] = expression;
    REQUIRE(own.connect() == "ok");
    own.write(own.insert(stored));
    CHECK(own.sent() == sent);
}

TEST_CASE("A row without a time is dated by its copy, or else from the last reading") {
    OwnTable own(log_table, false);
    REQUIRE(own.connect() == "ok");
    own.write(own.insert("100"));
    own.follower->finish();
    const std::string stopped_at = format_utc(own.clock.now_utc());
    own.clock.advance(1h);
    own.restart();
    own.write(own.insert("200"));
    CHECK(
        Plain(own.journal).rows("SELECT recorded_at IS NULL, legacy_status, end_ts FROM pours") ==
        std::vector<std::string>{"0|NULL|NULL", "1|new|" + stopped_at}
    );
}

TEST_CASE("A pour whose added value the journal refuses waits without that value") {
    OwnTable own;
    Plain(own.journal).exec("ALTER TABLE pours ADD COLUMN glass CHECK (glass < 5)");
    own.request.definition.values["glass"] = "stars";
    REQUIRE(own.connect() == "ok");
    own.write("INSERT INTO log VALUES (1, 100, 1790000000, 4), (2, 200, 1790000100, 5)");
    CHECK(own.sent() == "100 200?");
    CHECK(Plain(own.journal).one("SELECT group_concat(glass) FROM pours") == "4");
    Plain(own.journal).exec("ALTER TABLE pours DROP COLUMN glass");
    own.write(own.insert("300"));
    CHECK(own.sent() == "100 200? 300");
    CHECK_THAT(own.problem(), Catch::Contains("without glass"));
}

}  // namespace tapline::test
