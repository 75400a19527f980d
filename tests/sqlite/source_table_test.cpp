// A program's own table, connected to `pours`.
#include "agent/journal/schema/source/source_table.hpp"

#include <fstream>
#include <set>
#include <thread>

#include <catch2/catch.hpp>

#include "agent/journal/schema/source/source_check.hpp"
#include "agent/journal/schema/source/source_ledger.hpp"
#include "agent/journal/schema/source/source_rebuild.hpp"
#include "common/wire/wire.hpp"
#include "tests/sqlite/user_journal.hpp"

namespace tapline::test {

namespace {

constexpr const char* dispenses_columns = "(id INTEGER PRIMARY KEY, faucet, ml, done DEFAULT 1)";
constexpr const char* drop_our_tables =
    "DROP TABLE _tapline_source_row; DROP TABLE _tapline_source; DROP TABLE pours";

struct OwnTable : UserJournal {
    journal::ConnectRequest request{
        {"dispenses", "id", {{"tap_id", "faucet"}, {"volume_ml", "ml"}}, "done"}};

    OwnTable() : UserJournal(0) {
        exec(fmt::format("CREATE TABLE dispenses {}", dispenses_columns));
    }

    std::string connect(std::optional<std::string> unpaid = std::nullopt) {
        request.unpaid = std::move(unpaid);
        return outcome_of([&] {
            journal::Database database(file);
            journal::connect_source(database, request);
        });
    }

    void dispense(int volume_ml) const {
        exec(fmt::format("INSERT INTO dispenses (faucet, ml) VALUES (1, {})", volume_ml));
    }

    void rebuild(std::string_view select = "*") const {
        exec(fmt::format(
            "CREATE TABLE next {}; INSERT INTO next SELECT {} FROM dispenses; DROP TABLE "
            "dispenses; ALTER TABLE next RENAME TO dispenses",
            dispenses_columns,
            select
        ));
    }

    [[nodiscard]] std::int64_t restore(std::chrono::milliseconds limit = std::chrono::minutes(1))
        const {
        journal::Database database(file);
        journal::rebuild_journal(database);
        return journal::restore_source(database, limit);
    }

    /// As the agent does around each batch.
    void send(bool is_acked) const {
        if (is_acked) {
            exec("UPDATE tapline_journal SET acked_through = (SELECT max(seq) FROM pours)");
            exec("UPDATE pours SET status = 'confirmed'");
        }
        journal::Database database(file);
        REQUIRE(journal::update_ledger(database).empty());
    }

    /// The column `done` then serves as the time.
    void connect_with_time() {
        request.source.values["end_ts"] = "done";
        REQUIRE(connect() == "ok");
    }

    [[nodiscard]] std::string problem() const {
        journal::Database database(file);
        return journal::source_problem(database).value_or(journal::SourceProblem()).what;
    }

    [[nodiscard]] std::string volumes() const {
        return one("SELECT group_concat(volume_ml) FROM (SELECT * FROM pours ORDER BY seq)");
    }
};

}  // namespace

TEST_CASE("The user states which earlier rows are unpaid, and connecting again copies nothing") {
    OwnTable own;
    own.dispense(100);
    own.dispense(200);
    CHECK(own.connect() == "unpaid_unknown");
    CHECK(own.connect("id > 1") == "ok");
    CHECK(own.connect("1") == "ok");
    own.exec("UPDATE dispenses SET faucet = 2");
    own.dispense(300);
    CHECK(own.volumes() == "200,300");
    CHECK_THAT(own.problem(), Catch::Contains("2 rows of the table dispenses changed"));
    CHECK(own.connect("1") == "ok");
    CHECK(own.volumes() == "200,300");
    CHECK(own.problem().empty());
}

TEST_CASE("A row is copied when its condition first holds, however often it is updated") {
    OwnTable own;
    REQUIRE(own.connect() == "ok");
    own.exec("INSERT INTO dispenses VALUES (1, 1, 0, 0); UPDATE dispenses SET ml = 150");
    CHECK(own.one("SELECT count(*) FROM pours") == "0");
    own.exec(
        "UPDATE dispenses SET ml = 300, done = 1; UPDATE dispenses SET done = 0;"
        "UPDATE dispenses SET done = 1, ml = 310; UPDATE dispenses SET id = 7;"
        "INSERT OR REPLACE INTO dispenses VALUES (7, 1, 310, 1)"
    );
    CHECK(own.volumes() == "300");
}

TEST_CASE("Pruning on either side copies nothing again, and a reused key is a new pour") {
    OwnTable own;
    REQUIRE(own.connect() == "ok");
    own.dispense(100);
    own.dispense(200);
    own.exec(
        "UPDATE tapline_journal SET acked_through = 2, prunable_through = 2;"
        "DELETE FROM pours WHERE seq = 1; UPDATE dispenses SET done = 2"
    );
    own.rebuild();
    CHECK(own.restore() == 0);
    own.exec("DELETE FROM dispenses");
    CHECK(own.one("SELECT count(*) FROM _tapline_source_row") == "0");
    own.dispense(100);
    own.dispense(200);
    CHECK(own.volumes() == "200,100,200");
}

TEST_CASE("After a rebuild the triggers return, and the missed rows are copied once") {
    OwnTable own;
    REQUIRE(own.connect() == "ok");
    own.dispense(100);
    own.rebuild();
    own.dispense(200);
    CHECK_THAT(own.problem(), Catch::Contains("has lost its triggers"));
    CHECK(own.restore() == 1);
    CHECK(own.restore() == 0);
    own.dispense(300);
    CHECK(own.volumes() == "100,200,300");
    CHECK(own.problem().empty());
}

TEST_CASE("A migration that refills the table after the triggers have returned copies nothing") {
    OwnTable own;
    const bool has_time = GENERATE(true, false);
    const std::string volume = GENERATE("ml", "ml + 1");
    own.request.source.values[has_time ? "end_ts" : "duration_ms"] = "id";
    REQUIRE(own.connect() == "ok");
    own.dispense(100);
    own.exec(fmt::format(
        "CREATE TABLE kept AS SELECT * FROM dispenses; DROP TABLE dispenses; CREATE TABLE "
        "dispenses {}",
        dispenses_columns
    ));
    CHECK(own.restore() == 0);
    own.exec("INSERT INTO dispenses SELECT id, faucet, " + volume + ", done FROM kept");
    own.dispense(200);
    CHECK(own.volumes() == "100,200");
    // Otherwise it may as well be a new pour in an emptied table.
    CHECK(own.problem().empty() == (has_time && volume == "ml"));
}

TEST_CASE(
    "After a stop or with another condition, only the rows that were never copied are asked for"
) {
    OwnTable own;
    REQUIRE(own.connect() == "ok");
    own.dispense(100);
    journal::Database database(own.file);
    journal::disconnect_source(database, "another");
    own.dispense(200);
    journal::disconnect_source(database, "");
    own.exec("INSERT INTO dispenses VALUES (3, 1, 300, 1), (4, 1, 400, 0)");
    CHECK(own.restore() == 0);
    CHECK(own.problem().empty());
    CHECK(own.connect() == "unpaid_unknown");
    CHECK(own.connect("1") == "ok");
    own.request.source.condition = "1";
    CHECK(own.connect() == "unpaid_unknown");
    CHECK(own.volumes() == "100,200,300");
}

TEST_CASE("After any of our tables is dropped, the program writes on and each pour is kept once") {
    OwnTable own;
    own.dispense(50);
    REQUIRE(own.connect("0") == "ok");
    own.dispense(100);
    own.send(true);
    own.dispense(200);
    own.send(false);
    const std::string unacked_id = own.one("SELECT client_tx_id FROM pours WHERE seq = 2");
    own.dispense(300);
    const std::string table = GENERATE(
        "pours", "tapline_journal", "_tapline_source", "_tapline_source_row", "_tapline_source_pour"
    );
    CAPTURE(table);
    own.exec("DROP TABLE " + table);
    {
        journal::Database database(own.file);
        journal::drop_unusable_triggers(database);
    }
    // A migration that is still running would fail to drop a table that is gone already.
    CHECK(
        own.one("SELECT count(*) FROM sqlite_schema WHERE name = '_tapline_source_pour'") ==
        (table == "_tapline_source_pour" ? "0" : "1")
    );
    own.dispense(400);
    static_cast<void>(own.restore());
    own.dispense(500);
    CHECK(own.volumes() == (table.starts_with('_') ? "100,200,300,400,500" : "200,300,400,500"));
    CHECK(own.one("SELECT client_tx_id FROM pours WHERE volume_ml = 200") == unacked_id);
    CHECK(own.problem().empty());
}

TEST_CASE("Without its ledger, a connection that has lost its list asks for every row") {
    OwnTable own;
    own.dispense(100);
    REQUIRE(own.connect("0") == "ok");
    const auto ledger = own.file.string() + ".tapline.source";
    if (GENERATE(true, false)) {
        std::filesystem::remove(ledger);
    } else {
        std::ofstream(ledger) << std::string(4'096, 'x');
    }
    own.exec("DROP TABLE _tapline_source_row");
    CHECK(own.restore() == 0);
    CHECK_THAT(own.problem(), Catch::Contains("may or may not have been sent"));
}

TEST_CASE("A row that is saved again is no new pour, whatever the program's pragmas") {
    OwnTable own;
    const bool has_time = GENERATE(true, false);
    has_time ? own.connect_with_time() : static_cast<void>(own.connect());
    const std::string pragma = GENERATE("on", "off");
    const auto save = [&](const std::string& row) {
        own.exec(
            "PRAGMA recursive_triggers = " + pragma + "; REPLACE INTO dispenses VALUES " + row
        );
    };
    save("(1, 1, 500, 1001)");
    save("(1, 1, 500, 1001)");
    CHECK(own.volumes() == "500");
    CHECK(own.problem().empty() == has_time);
    if (has_time) {
        save("(1, 1, 500, 1002)");
        CHECK(own.volumes() == "500,500");
        CHECK(own.problem().empty());
        own.exec("DELETE FROM dispenses");
        save("(7, 1, 500, 1001)");
        CHECK(own.volumes() == "500,500");
        CHECK_THAT(own.problem(), Catch::Contains("(id 7)"));
        CHECK(own.connect("id = 7") == "ok");
        CHECK(own.volumes() == "500,500,500");
    }
}

TEST_CASE("A row that gets its volume after it was sent is reported, and can be sent again") {
    OwnTable own;
    own.connect_with_time();
    own.exec("INSERT INTO dispenses VALUES (1, 1, 0, 1001); UPDATE dispenses SET ml = 300");
    CHECK_THAT(own.problem(), Catch::Contains("(id 1)"));
    CHECK(own.connect("1") == "ok");
    CHECK(own.volumes() == "0,300");
}

TEST_CASE("Another key or unit with --unpaid all sends nothing twice, also after a loss") {
    OwnTable own;
    own.exec("CREATE UNIQUE INDEX by_time ON dispenses (done)");
    GENERATE(true, false) ? own.connect_with_time() : static_cast<void>(own.connect());
    own.exec("INSERT INTO dispenses VALUES (1, 1, 100, 2), (2, 1, 200, 1)");
    own.send(true);
    const bool is_lost = GENERATE(true, false);
    if (is_lost) {
        own.exec(drop_our_tables);
        journal::Database database(own.file);
        journal::rebuild_journal(database);
    }
    own.request.source.key = GENERATE("id", "done");
    own.request.source.values["volume_ml"] = GENERATE("ml", "ml * 2");
    CHECK(own.connect("1") == "ok");
    CHECK(own.connect("1") == "ok");
    CHECK(own.one("SELECT count(*) FROM pours") == (is_lost ? "0" : "2"));
}

TEST_CASE("Rows with times that a migration has renumbered aren't sent again by --unpaid all") {
    OwnTable own;
    own.connect_with_time();
    own.exec("INSERT INTO dispenses VALUES (2, 1, 100, 1001), (3, 1, 200, 1002)");
    own.rebuild(GENERATE("id + 1, faucet, ml, done", "id - 1, faucet, ml, done"));
    own.exec("INSERT INTO dispenses VALUES (9, 1, 300, 1003)");
    CHECK(own.connect() == "unpaid_unknown");
    CHECK(own.connect("1") == "ok");
    CHECK(own.volumes() == "100,200,300");
}

TEST_CASE("A pour without an ack survives another time expression or a correction, and a loss") {
    OwnTable own;
    own.connect_with_time();
    own.exec("INSERT INTO dispenses VALUES (1, 1, 100, 1001)");
    own.send(false);
    const std::string first_id = own.one("SELECT client_tx_id FROM pours");
    if (GENERATE(true, false)) {
        own.request.source.values["end_ts"] = "done * 1000";
        REQUIRE(own.connect() == "ok");
    } else {
        own.exec("UPDATE dispenses SET ml = 101");
    }
    own.exec(drop_our_tables);
    static_cast<void>(own.restore());
    CHECK(own.connect("1") == "ok");
    CHECK(own.one("SELECT group_concat(client_tx_id) FROM pours") == first_id);
}

TEST_CASE("The key can't change while a pour waits") {
    OwnTable own;
    own.exec("CREATE UNIQUE INDEX by_time ON dispenses (done)");
    REQUIRE(own.connect() == "ok");
    own.dispense(100);
    own.request.source.key = "done";
    CHECK(own.connect("1") == "pours_waiting");
    own.send(true);
    CHECK(own.connect("1") == "ok");
}

TEST_CASE("An INSERT that was ignored doesn't make a later correction of the time a new pour") {
    OwnTable own;
    own.connect_with_time();
    own.exec("INSERT INTO dispenses VALUES (1, 1, 100, 1001)");
    own.exec("INSERT OR IGNORE INTO dispenses VALUES (1, 1, 100, 1001)");
    std::this_thread::sleep_for(std::chrono::milliseconds(1'100));
    own.exec("UPDATE dispenses SET done = 1005");
    CHECK(own.volumes() == "100");
    CHECK_THAT(own.problem(), Catch::Contains("(id 1)"));
}

TEST_CASE("After a stop and a restore, another time expression sends nothing twice") {
    OwnTable own;
    own.connect_with_time();
    own.exec("INSERT INTO dispenses VALUES (1, 1, 100, 1001)");
    own.send(true);
    {
        journal::Database database(own.file);
        journal::disconnect_source(database, "");
        database.exec(drop_our_tables);
        journal::rebuild_journal(database);
    }
    own.request.source.values["end_ts"] = "done * 1000";
    CHECK(own.connect("1") == "ok");
    CHECK(own.one("SELECT count(*) FROM pours") == "0");
}

TEST_CASE("A question stays until it is answered, also if the program prunes its row") {
    OwnTable own;
    REQUIRE(own.connect() == "ok");
    own.dispense(100);
    own.exec("REPLACE INTO dispenses VALUES (1, 1, 200, 1); DELETE FROM dispenses");
    CHECK_THAT(own.problem(), Catch::Contains("(id 1)"));
    CHECK(own.connect("0") == "ok");
    CHECK(own.problem().empty());
}

TEST_CASE("A new journal leaves the program's tables alone, whatever their names") {
    OwnTable own;
    own.exec("CREATE TABLE tapline_notes AS SELECT 7");
    REQUIRE(own.connect() == "ok");
    own.exec(drop_our_tables);
    static_cast<void>(own.restore());
    CHECK(own.one("SELECT * FROM tapline_notes") == "7");
}

TEST_CASE("A value is cut at the size of a batch, and the agent leaves larger ones to the command"
) {
    OwnTable own;
    own.request.source.values["card_uid"] = "done";
    REQUIRE(own.connect() == "ok");
    const std::string insert =
        "INSERT INTO dispenses VALUES (NULL, 1, 9, '1' || hex(zeroblob(2e6)))";
    own.exec(insert);
    CHECK(own.one("SELECT length(card_uid) FROM pours") == std::to_string(wire::max_batch_bytes));
    own.rebuild();
    own.exec(insert);
    CHECK(own.restore() == 0);
    CHECK_THAT(own.problem(), Catch::Contains("has lost its triggers"));
    CHECK(own.connect() == "ok");
    CHECK(own.volumes() == "9,9");
}

TEST_CASE("On an older card, a key that is copied late for another pour gets another id") {
    std::set<std::string> ids;
    OwnTable own;
    own.request.source.values["end_ts"] = "done";
    REQUIRE(own.connect() == "ok");
    own.rebuild();
    for (const int time : {1, 1, 2}) {
        const auto copy = own.dir / fmt::format("copy{}.db", ++own.poured);
        own.exec("VACUUM INTO '" + copy.string() + "'");
        Plain(copy).exec(fmt::format("INSERT INTO dispenses VALUES (1, 1, 500, {})", time));
        journal::Database database(copy);
        REQUIRE(journal::restore_source(database, std::chrono::minutes(1)) == 1);
        ids.insert(Plain(copy).one("SELECT client_tx_id FROM pours"));
    }
    CHECK(ids.size() == 2);
}

TEST_CASE("Keys that a migration has renumbered are left to a person") {
    OwnTable own;
    REQUIRE(own.connect() == "ok");
    own.dispense(100);
    own.dispense(200);
    own.rebuild("id + 1, faucet, ml, done");
    own.dispense(300);
    CHECK(own.restore() == 0);
    CHECK_THAT(own.problem(), Catch::Contains("3 rows") && Catch::Contains("id 2, 3"));
    CHECK(own.connect("id > 3") == "ok");
    CHECK(own.volumes() == "100,200,300");
    CHECK(own.problem().empty());
}

TEST_CASE("A renamed column is reported, and its new expression copies the missed rows") {
    OwnTable own;
    REQUIRE(own.connect() == "ok");
    own.dispense(100);
    own.rebuild();
    own.dispense(200);
    own.exec("ALTER TABLE dispenses RENAME ml TO volume");
    CHECK(own.restore() == 0);
    CHECK_THAT(own.problem(), Catch::Contains("no such column: ml"));
    own.request.source.values["volume_ml"] = "volume";
    CHECK(own.connect() == "ok");
    CHECK(own.volumes() == "100,200");
}

TEST_CASE("A catch-up that takes too long changes nothing, and is reported") {
    OwnTable own;
    REQUIRE(own.connect() == "ok");
    own.rebuild();
    own.exec(
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000) "
        "INSERT INTO dispenses SELECT i, 1, 100, 1 FROM n"
    );
    CHECK(own.restore({}) == 0);
    CHECK_THAT(own.problem(), Catch::Contains("has lost its triggers"));
    own.request.time_limit = std::chrono::milliseconds(0);
    CHECK(own.connect() == "table_too_large");
    own.request.time_limit.reset();
    CHECK(own.connect() == "ok");
    CHECK(own.one("SELECT count(*) FROM pours") == "5000");
}

TEST_CASE("No expression and no value fails the program's write") {
    OwnTable own;
    for (const std::string& unsafe : std::vector<std::string>{
             "abs(ml)",
             "json_extract(ml, '$.ml')",
             "(SELECT 1)",
             "sum(ml)",
             "ml); DROP TABLE pours; SELECT (1",
             "ml --",
             "\"litres\"",
             "raise(ABORT, 'no')",
             "ml" + std::string(journal::max_expression_bytes, ' ')}) {
        own.request.source.values["volume_ml"] = unsafe;
        CHECK(own.connect() == "bad_expression");
    }
    own.request.source.values["volume_ml"] = "round(1000 / ml) * ml";
    REQUIRE(own.connect() == "ok");
    own.exec(
        "INSERT INTO dispenses (faucet, ml) VALUES (1, 0), (NULL, NULL), ('a', x'00'), (1, 1e999),"
        "(1, -9223372036854775808)"
    );
    CHECK(own.one("SELECT count(*) FROM pours") == "5");
}

TEST_CASE("A pour that a revision's CHECK refuses is reported, and the program writes on") {
    OwnTable own;
    own.exec("ALTER TABLE pours ADD COLUMN faucet CHECK (faucet < 5)");
    own.request.source.values["faucet"] = "faucet";
    REQUIRE(own.connect() == "ok");
    const std::string clause = GENERATE("", "OR REPLACE", "OR ABORT", "OR FAIL", "OR ROLLBACK");
    own.exec("INSERT " + clause + " INTO dispenses (faucet, ml) VALUES (1, 100), (9, 200)");
    CHECK(own.volumes() == "100");
    CHECK_THAT(own.problem(), Catch::Contains("1 row") && Catch::Contains("id 2"));
    CHECK(own.connect("1") == "constraint");
    CHECK(own.connect("0") == "ok");
}

TEST_CASE("A column with a foreign key can't be filled") {
    OwnTable own;
    own.exec("CREATE TABLE glass (id PRIMARY KEY); ALTER TABLE pours ADD glass REFERENCES glass");
    own.request.source.values["glass"] = "faucet";
    CHECK(own.connect() == "bad_value");
}

TEST_CASE("A key must be unique") {
    OwnTable own;
    for (const auto* key : {"", "faucet", "rowid"}) {
        own.request.source.key = key;
        CHECK(own.connect() == "unstable_key");
    }
}

TEST_CASE("Journal revisions and their rollback keep the table connected") {
    OwnTable own;
    REQUIRE(own.connect() == "ok");
    own.dispense(100);
    REQUIRE(own.attempt(add_and_fill_glass, drop_glass) == "ok");
    own.dispense(200);
    CHECK(own.problem().empty());
    own.acknowledge();
    own.exec("UPDATE pours SET status = 'confirmed'");
    CHECK(own.downgrade() == "ok");
    own.dispense(300);
    CHECK(own.volumes() == "100,200,300");
}

TEST_CASE("A lost trigger of the user's own is reported, and never refilled") {
    OwnTable own;
    own.exec(
        "CREATE TRIGGER copy_to_pours AFTER INSERT ON dispenses BEGIN INSERT INTO pours "
        "(client_tx_id, tap_id, volume_ml) VALUES (hex(randomblob(16)), NEW.faucet, NEW.ml); END"
    );
    own.dispense(100);
    CHECK(own.restore() == 0);
    CHECK(own.problem().empty());
    own.rebuild();
    own.dispense(200);
    CHECK(own.restore() == 0);
    CHECK_THAT(own.problem(), Catch::Contains("has lost its trigger copy_to_pours"));
    CHECK(own.connect("id > 1") == "ok");
    CHECK(own.volumes() == "100,200");
    CHECK(own.problem().empty());
}

}  // namespace tapline::test
