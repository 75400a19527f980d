#include "agent/journal/schema/repair/take_back.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "agent/journal/check.hpp"
#include "agent/journal/journal.hpp"
#include "agent/journal/pours/held_copies.hpp"
#include "agent/journal/revisions/migrate.hpp"
#include "agent/journal/revisions/revision_log.hpp"
#include "agent/journal/schema/drift_log.hpp"
#include "agent/salvage/salvage.hpp"
#include "common/revision/user_revisions.hpp"
#include "tests/sqlite/damage.hpp"
#include "tests/sqlite/files.hpp"

namespace tapline::test {
namespace {

std::vector<std::string> ids_from(int first, int last) {
    std::vector<std::string> ids;
    for (int number = first; number <= last; ++number) {
        ids.push_back(id_of(number));
    }
    return ids;
}

/// Has 30 pours, of which 20 are acknowledged.
struct MigratingTap {
    TempDir dir;
    std::filesystem::path file = dir / "local_journal.db";
    journal::TakeBackOptions options{.quiet = {}, .steps = {.pause = {}, .max_rows = 8}};

    MigratingTap() { make_known_journal(file, {30, 20, 10}); }

    void run(const std::string& sql) const { Plain(file).exec(sql); }

    [[nodiscard]] std::string one(const std::string& sql) const { return Plain(file).one(sql); }

    void rebuild(const std::string& ending, const std::string& rows = "") const {
        run(fmt::format(
            "CREATE TABLE n (client_tx_id TEXT, card_uid TEXT NOT NULL, tap_id INT, volume_ml INT, "
            "status TEXT DEFAULT 'new'{0}; INSERT INTO n ({1}) SELECT {1} FROM pours {2}; "
            "DROP TABLE pours; ALTER TABLE n RENAME TO pours",
            ending,
            "client_tx_id, card_uid, tap_id, volume_ml, status",
            rows
        ));
    }

    void pour(int number) const {
        run(fmt::format(
            "INSERT INTO pours (client_tx_id, card_uid, tap_id, volume_ml) VALUES ('{}', 'c', 1, "
            "5)",
            id_of(number)
        ));
    }

    [[nodiscard]] std::string repair() const {
        try {
            return journal::take_back(file, options) ? "repaired" : "unchanged";
        } catch (const Error& error) {
            return error.code() == "sqlite" ? error.what() : error.code();
        }
    }

    [[nodiscard]] std::vector<std::string> unsent() const {
        const auto opened = journal::Journal::open(file);
        const auto identity = opened->identity();
        const auto batch = opened->next_batch(identity.acked_through, identity.acked_hash, {})
                               .value_or(wire::Batch{});
        std::vector<std::string> ids;
        for (const auto& row : batch.rows) {
            const auto* id = std::get_if<Text>(row.find("client_tx_id"));
            ids.push_back(id == nullptr ? "" : id->bytes);
        }
        return ids;
    }

    [[nodiscard]] bool wants_epoch() const {
        return journal::Journal::open(file)->identity().salvaged;
    }

    void flip(const std::string& text, std::size_t at) const {
        run("VACUUM; PRAGMA wal_checkpoint(TRUNCATE)");
        const auto start = all_of(file).find(text);
        REQUIRE(start != std::string::npos);
        flip_bit(file, static_cast<std::int64_t>(start + at), 0);
    }
};

TEST_CASE_METHOD(MigratingTap, "Take-back restores a dropped or renamed column") {
    const auto [change, changes_hashes] = GENERATE(
        std::pair{"DROP COLUMN start_ts", false},
        std::pair{"DROP COLUMN status", false},
        std::pair{"DROP COLUMN recorded_at", true},
        std::pair{"RENAME COLUMN end_ts TO end_at", false},
        std::pair{"RENAME COLUMN short_id TO label", true},
        std::pair{"RENAME COLUMN seq TO id", false}
    );
    INFO(change);
    run(fmt::format("CREATE INDEX by_card ON pours (card_uid); ALTER TABLE pours {}", change));
    pour(31);
    REQUIRE(repair() == "repaired");
    pour(32);
    CHECK(unsent() == ids_from(21, 32));
    CHECK(wants_epoch() == changes_hashes);
    const auto report = journal::check(file);
    CHECK(report.problem.empty());
    CHECK_FALSE(report.unfinished);
    CHECK_THAT(report.repaired_drift, Catch::Contains("removed"));
    CHECK(one("SELECT tbl_name FROM sqlite_schema WHERE name = 'by_card'") == "pours");
    CHECK(repair() == "unchanged");
}

TEST_CASE_METHOD(MigratingTap, "Take-back finds the unsent pours of a renumbered table") {
    const auto [ending, rows] = GENERATE(
        std::pair{", PRIMARY KEY (client_tx_id))", ""},
        std::pair{", seq INTEGER PRIMARY KEY)", "WHERE seq > 7"},
        std::pair{", PRIMARY KEY (client_tx_id)) WITHOUT ROWID", ""},
        std::pair{")", "WHERE status = 'new'"}
    );
    INFO(ending);
    run("INSERT INTO tapline_clock (boot_id, first_seq) VALUES ('boot', 25)");
    rebuild(ending, rows);
    REQUIRE(repair() == "repaired");
    pour(31);
    CHECK(std::ranges::is_permutation(unsent(), ids_from(21, 31)));
    CHECK(wants_epoch());
    CHECK(one("SELECT count(*) FROM tapline_clock") == "0");
    CHECK(one("SELECT count(*) FROM pours WHERE status = 'new'") == "1");
}

TEST_CASE_METHOD(MigratingTap, "Take-back restores the held pours that a rebuild left out") {
    const std::string rows = GENERATE("WHERE status = 'new'", "WHERE status <> 'held'");
    run("ALTER TABLE pours ADD glass; UPDATE pours SET glass = x'00ff' WHERE seq = 21");
    const auto values =
        "SELECT hex(glass) || quote(recorded_at) || price_cents FROM pours WHERE client_tx_id = '" +
        id_of(21) + "'";
    const auto before = one(values);
    REQUIRE(journal::Journal::open(file)->mark_held(30, 100).rows == 10);
    for (const int number : {31, 32}) {
        rebuild(", glass)", rows);
        run(fmt::format(
            "INSERT INTO pours (client_tx_id, card_uid, volume_ml) VALUES ('{}', 'c', {})",
            id_of(number),
            number
        ));
        REQUIRE(repair() == "repaired");
        CHECK(std::ranges::is_permutation(unsent(), ids_from(21, number)));
        CHECK(one(values) == before);
    }
    CHECK(one("SELECT count(*) FROM sqlite_schema WHERE name = 'tapline_salvage'") == "0");
    CHECK_THAT(
        journal::check(file).repaired_drift,
        Catch::Contains("11 unsent pours left out") && !Catch::Contains("LOST")
    );
}

TEST_CASE_METHOD(MigratingTap, "Take-back doubts a restored pour that may have got another id") {
    journal::Journal::open(file)->mark_held(30, 100);
    rebuild(")");
    run("UPDATE pours SET client_tx_id = 'respelled' WHERE rowid = 21");
    REQUIRE(repair() == "repaired");
    CHECK(unsent().back() == id_of(21));
    CHECK_THAT(
        one("SELECT evidence FROM tapline_salvage WHERE seq = 31"), Catch::Contains("respelled")
    );
}

TEST_CASE_METHOD(MigratingTap, "Take-back's copies of held pours are limited in number and size") {
    const auto opened = journal::Journal::open(file);
    run(fmt::format(
        "ALTER TABLE pours ADD photo; UPDATE pours SET photo = zeroblob({})",
        journal::max_held_copy_bytes
    ));
    opened->mark_held(30, 100);
    CHECK(one("SELECT count(*) FROM _tapline_held WHERE pour NOT LIKE '%photo%'") == "10");
    run(fmt::format(
        "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {}) INSERT INTO pours (status) "
        "SELECT 'held' FROM n",
        journal::max_held_copies - 2
    ));
    pour(31);
    for (int look = 0; look < 3; ++look) {
        opened->mark_held(INT64_MAX, 100);
    }
    CHECK(one("SELECT min(seq) || ' ' || count(*) FROM _tapline_held") == "30 2");
}

TEST_CASE_METHOD(MigratingTap, "Take-back notices new numbers in a table of the usual shape") {
    {
        const auto opened = journal::Journal::open(file);
        const auto create = one("SELECT sql FROM sqlite_schema WHERE name = 'pours'");
        run(fmt::format(
            "ALTER TABLE pours RENAME TO o; {0}; INSERT INTO pours ({1}) SELECT {1} FROM o WHERE "
            "seq > 5; DROP TABLE o",
            create,
            "client_tx_id, status"
        ));
        opened->look_again();
        CHECK(opened->heal_settled().rows == 0);
        CHECK_THROWS_AS(opened->next_batch(20, opened->identity().acked_hash, {}), Error);
    }
    REQUIRE(repair() == "repaired");
    CHECK(unsent() == ids_from(21, 30));
    CHECK(one("SELECT count(recorded_at) FROM pours") == "0");
}

TEST_CASE_METHOD(MigratingTap, "Take-back resends a reordered table and keeps a repeated id") {
    rebuild(")", "ORDER BY seq DESC");
    pour(30);
    REQUIRE(repair() == "repaired");
    CHECK(unsent().size() == 31);
    CHECK(one("SELECT count(*) FROM pours WHERE legacy_status = 'confirmed'") == "20");
    CHECK_THAT(one("SELECT evidence FROM tapline_salvage"), Catch::Contains(id_of(30)));
}

TEST_CASE_METHOD(MigratingTap, "Take-back of an emptied table reuses no number") {
    rebuild(", id INTEGER PRIMARY KEY AUTOINCREMENT, note TEXT UNIQUE)", "WHERE 0");
    REQUIRE(repair() == "repaired");
    pour(31);
    CHECK(unsent() == ids_from(31, 31));
    CHECK(one("SELECT max(id) FROM pours") == "21");
    CHECK(
        Plain(file).run("INSERT INTO pours (note) VALUES (1) ON CONFLICT (note) DO NOTHING") == 0
    );
}

TEST_CASE_METHOD(MigratingTap, "Take-back waits for the last statement of a migration") {
    const auto create = one("SELECT sql FROM sqlite_schema WHERE name = 'pours'");
    run("ALTER TABLE pours RENAME TO o");
    CHECK(repair() == "tap_migrating");
    run(create);
    CHECK(repair() == "tap_migrating");
    run("INSERT INTO pours SELECT * FROM o; DROP TABLE o");
    CHECK(unsent() == ids_from(21, 30));
    CHECK_THAT(journal::check(file).repaired_drift, Catch::Contains("table rebuilt"));
}

TEST_CASE_METHOD(MigratingTap, "Take-back keeps the pours of a tap that writes meanwhile") {
    run("ALTER TABLE pours DROP COLUMN start_ts");
    options.steps = {.max_rows = 20};
    Tap tap(file, {.pause_ms = 10});
    tap.wait_for_pours(2);
    REQUIRE(repair() == "repaired");
    const auto result = tap.stop();
    CHECK(result.failed == 0);
    CHECK(one("SELECT count(client_tx_id) FROM pours") == std::to_string(30 + result.written));
}

TEST_CASE_METHOD(MigratingTap, "Take-back leaves a flipped bit to the salvage") {
    run(GENERATE("SELECT 1", "ALTER TABLE pours ADD COLUMN glass TEXT"));
    flip(
        " volume_ml INTEGER,\n    tail_volume_ml INTEGER DEFAULT 0,\n    price_cents INTEGER,\n    "
        "status TEXT DEFAULT 'new',\n    attempts INTEGER DEFAULT 0,\n    price_per_ml_at_pour "
        "REAL,",
        3
    );
    CHECK(repair() == "damaged");
    CHECK(salvage::salvage(file).whole == 30);
}

TEST_CASE_METHOD(MigratingTap, "Take-back isn't needed before a salvage of a rebuilt table") {
    rebuild(", PRIMARY KEY (client_tx_id))", "WHERE seq > 15");
    flip("SQLite format", 0);
    CHECK(salvage::salvage(file).whole == 15);
    auto expected = ids_from(16, 30);
    expected.emplace_back();  // the report of the salvage
    CHECK(unsent() == expected);
}

TEST_CASE_METHOD(MigratingTap, "Take-back and salvage keep the log of user revisions") {
    journal::apply_user_revision(
        file,
        revision::parse_user_revision(
            {"glass.sql",
             "-- Glass\n-- Revision ID: glass\n-- Revises:\n-- Create Date: 2026-12-01\n-- Phase: "
             "expand\n\n"
             "-- tapline: upgrade\nALTER TABLE pours ADD COLUMN glass TEXT;\n"
             "-- tapline: downgrade\nALTER TABLE pours DROP COLUMN glass;\n"}
        )
    );
    const auto report = journal::check(file);
    CHECK((report.problem.empty() && report.repaired_drift.empty() && report.extras.empty()));
    const auto log = one("SELECT * FROM _tapline_user_revision");
    run("ALTER TABLE pours DROP COLUMN data");
    REQUIRE(repair() == "repaired");
    flip("SQLite format", 0);
    CHECK(salvage::salvage(file).changed);
    CHECK(one("SELECT * FROM _tapline_user_revision") == log);
    CHECK(journal::read_user_state(file).head() == "glass");
}

TEST_CASE_METHOD(MigratingTap, "Take-back spells columns so that the tap doesn't migrate again") {
    run("ALTER TABLE pours DROP start_ts; ALTER TABLE pours RENAME tail_volume_ml TO tail_ml");
    REQUIRE(repair() == "repaired");
    CHECK(
        one("SELECT count(*) FROM pragma_table_info('pours') WHERE name IN ('START_TS', "
            "'tail_volume_ml')") == "2"
    );
}

TEST_CASE_METHOD(MigratingTap, "Take-back restores the columns of user revisions") {
    const auto create = one("SELECT sql FROM sqlite_schema WHERE name = 'pours'");
    const auto columns = one("SELECT group_concat(name) FROM pragma_table_info('pours')");
    journal::apply_user_revision(
        file,
        revision::parse_user_revision(
            {"glass.sql",
             "-- Revision ID: glass\n-- Revises:\n\n-- tapline: upgrade\n"
             "ALTER TABLE pours ADD cup TEXT DEFAULT 'pint'; ALTER TABLE pours ADD foam;\n"
             "ALTER TABLE pours RENAME cup TO glass; ALTER TABLE pours DROP foam;\n"
             "-- tapline: downgrade\n"}
        )
    );
    run(fmt::format(
        "ALTER TABLE pours RENAME TO o; {}; INSERT INTO pours SELECT {} FROM o; DROP TABLE o",
        create,
        columns
    ));
    REQUIRE(repair() == "repaired");
    CHECK(one("SELECT group_concat(name) FROM pragma_table_info('pours')") == columns + ",glass");
    CHECK(one("SELECT DISTINCT glass FROM pours") == "pint");
    CHECK(unsent() == ids_from(21, 30));
}

TEST_CASE("Take-back limits its records and the epochs that it asks for") {
    auto database = journal::Database::scratch();
    std::int64_t epochs = 0;
    for (int repair = 0; repair <= journal::max_drift_records; ++repair) {
        journal::record_drift(database, "table rebuilt", true);
        if (journal::drift_epoch_due(database)) {
            journal::record_drift_epoch(database, ++epochs);
        }
    }
    CHECK(epochs == journal::max_drift_epochs_per_hour);
    CHECK(database.integer("SELECT count(*) FROM _tapline_drift") == journal::max_drift_records);
}

}  // namespace
}  // namespace tapline::test
