// Columns of `pours` that a later release of the tap's program, or a technician, added.
#include <catch2/catch.hpp>
#include <fmt/format.h>
#include <sqlite3.h>

#include "agent/journal/check.hpp"
#include "agent/journal/file/backup.hpp"
#include "agent/journal/journal.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "agent/journal/schema/known_shapes.hpp"
#include "agent/journal/schema/repair/damage_check.hpp"
#include "agent/journal/schema/run_section.hpp"
#include "agent/journal/schema/schema.hpp"
#include "common/revision/file.hpp"
#include "tests/sqlite/files.hpp"

using namespace tapline;        // NOLINT(google-build-using-namespace): test file
using namespace tapline::test;  // NOLINT(google-build-using-namespace): test file
using revision::Direction;

namespace {

constexpr const char* add =
    "ALTER TABLE pours ADD COLUMN \"Foam \"\"%\"\"\" INTEGER NOT NULL DEFAULT 0 CHECK (\"Foam "
    "\"\"%\"\"\" >= 0);"
    "ALTER TABLE pours ADD COLUMN glass TEXT COLLATE NOCASE REFERENCES glasses (name);"
    "ALTER TABLE pours ADD COLUMN note BLOB DEFAULT x'00ff';"
    "ALTER TABLE pours ADD COLUMN loud TEXT AS (upper(glass));"
    "CREATE INDEX by_glass ON pours (glass);"
    "CREATE VIEW foamy AS SELECT glass FROM pours WHERE \"Foam \"\"%\"\"\" > 0;";
constexpr const char* fill =
    "UPDATE pours SET glass = 'Glass ' || rowid, \"Foam \"\"%\"\"\" = rowid % 7";
/// In the order of the pours, which no migration changes.
constexpr const char* values =
    "SELECT quote(glass), quote(\"Foam \"\"%\"\"\"), quote(note), quote(loud) FROM pours ORDER BY "
    "rowid";

journal::MigrateOptions one_or_many(bool steps) {
    journal::MigrateOptions options;
    options.steps->at_once = steps;
    options.steps->max_rows = 50;
    options.steps->pause = std::chrono::milliseconds(0);
    return options;
}

RowHash chain_of(const std::filesystem::path& file) {
    const auto opened = journal::Journal::open(file);
    return opened->hash_at(opened->max_seq()).value();
}

}  // namespace

TEST_CASE("Added columns keep their values through adoption, downgrade and readoption") {
    const bool steps = GENERATE(false, true);
    for (const auto& shape : field_shapes) {
        if (steps && shape.recognised.find('+') != std::string_view::npos) {
            continue;  // a slice goes through the same rebuild as its origin's
        }
        DYNAMIC_SECTION(shape.origin << " as " << shape.recognised << (steps ? " in steps" : "")) {
            const TempDir dir;
            const auto file = dir / "local_journal.db";
            make_journal(file, shape, 130);
            make_journal(dir / "without.db", shape, 130);
            Plain(file).exec(add);
            Plain(file).exec(fill);
            const auto before = Plain(file).rows(values);
            const auto report = journal::adopt(file, one_or_many(steps));
            CHECK(report.recognised == shape.recognised);
            CHECK((report.steps > 0) == steps);
            CHECK(Plain(file).rows(values) == before);
            journal::adopt(dir / "without.db");
            const auto chain = chain_of(file);
            CHECK(chain == chain_of(dir / "without.db"));

            journal::migrate_file(file, Direction::downgrade, "gen8", one_or_many(steps));
            CHECK(Plain(file).rows(values) == before);
            journal::adopt(file, one_or_many(steps));
            CHECK(Plain(file).rows(values) == before);
            CHECK(chain_of(file) == chain);
            CHECK(journal::check(file).problem.empty());
            CHECK(Plain(file).one("SELECT count(*) FROM foamy") != "0");
            CHECK(Plain(file).run("UPDATE pours SET \"Foam \"\"%\"\"\" = -1") == SQLITE_CONSTRAINT);
        }
    }
}

TEST_CASE("Renumbered pours keep the values of added columns") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_journal(file, "gen8", 40);
    Plain(file).exec("UPDATE pours SET client_tx_id = NULL WHERE rowid % 3 = 0");
    journal::adopt(file);
    journal::migrate_file(file, Direction::downgrade, "gen8", {});
    // Numbers that pours had before, and one that no seq can be.
    Plain(file).exec(
        "DELETE FROM pours WHERE rowid > 30 OR rowid IN (3, 4, 9);"
        "INSERT INTO pours (rowid, client_tx_id) VALUES (3, NULL), (9, 'new-9'), (-5, NULL), "
        "(-7, 'new'), (35, NULL), (36, NULL);"
        "ALTER TABLE pours ADD COLUMN glass TEXT;"
        "UPDATE pours SET card_uid = 'c' || rowid, glass = 'c' || rowid"
    );
    const auto rows = Plain(file).one("SELECT count(*) FROM pours");
    journal::adopt(file);
    CHECK(Plain(file).one("SELECT count(*) FROM pours WHERE glass = card_uid") == rows);
    CHECK(Plain(file).one("SELECT seq FROM pours WHERE glass = 'c-5'") != "-5");
}

TEST_CASE("Keywords inside an added column's default do not prevent adoption") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_journal(file, "gen8", 5);
    Plain(file).exec("ALTER TABLE pours ADD COLUMN note TEXT DEFAULT 'PRIMARY KEY'");
    CHECK(journal::adopt(file).recognised == "gen8");
    CHECK(Plain(file).one("SELECT count(*) FROM pours WHERE note = 'PRIMARY KEY'") == "5");
}

TEST_CASE("A user's CHECK that older pours violate is not corruption") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_journal(file, "gen8", 5);
    journal::adopt(file);
    // As SQLite before 3.35 lets everybody.
    Plain(file).exec(
        "PRAGMA ignore_check_constraints=ON;"
        "ALTER TABLE pours ADD COLUMN foam INTEGER DEFAULT 0 CHECK (foam > 0)"
    );
    journal::Database database(file);
    CHECK(journal::quick_finding(database).empty());
    CHECK(std::filesystem::exists(journal::make_backup(database)));
    CHECK(journal::check(file).problem.empty());
}

TEST_CASE("An unsupported added column is reported and the file stays unchanged") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_journal(file, "gen2", 5);
    Plain(file).exec("ALTER TABLE pours ADD COLUMN half AS (pour_id / 2)");
    const auto before = bytes_of(dir.path());
    std::string said;
    try {
        journal::adopt(file);
    } catch (const Error& error) {
        said = error.code() + " " + error.what();
    }
    CHECK(said.starts_with("column_lost "));
    CHECK(said.find("\"half\"") != std::string::npos);
    CHECK(bytes_of(dir.path()) == before);
}

TEST_CASE("A table rebuild preserves the added columns that it does not drop") {
    auto database = journal::Database::scratch();
    database.exec(
        "CREATE TABLE pours (seq INTEGER PRIMARY KEY, ml INTEGER, old TEXT, \"My note\" TEXT "
        "DEFAULT (lower('X')) COLLATE NOCASE); INSERT INTO pours VALUES (7, 400, 'x', 'Mine')"
    );
    constexpr std::string_view text =
        "-- Revision ID: abcd\n-- Revises:\n-- Irreversible: x\n\n-- tapline: upgrade\n"
        "-- tapline: rebuild table=pours drop=\"old\"\n"
        "CREATE TABLE pours (seq INTEGER PRIMARY KEY, ml INTEGER NOT NULL);\n";
    const auto section =
        revision::parse({"abcd.sql", std::string(text)}, revision::Dialect::sqlite).upgrade;
    journal::Transaction transaction(database);
    journal::run_statements(database, section, {}, journal::LostColumns::kept);
    transaction.commit();
    database.exec("INSERT INTO pours (ml) VALUES (1)");
    CHECK(database.text("SELECT group_concat(seq || \"My note\") FROM pours") == "7Mine,8x");
    CHECK(database.integer("SELECT count(*) FROM pragma_table_info('pours')") == 3);
}

TEST_CASE("Added columns are sent from the next batch on and are not hashed") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_journal(file, "gen8", 10);
    journal::adopt(file);
    const auto opened = journal::Journal::open(file);
    const auto plain = opened->next_batch(0, {}, {});
    REQUIRE(plain);
    CHECK(wire::encode(*plain).find("\"more\"") == std::string::npos);

    Plain(file).exec(add);
    Plain(file).exec(fill);
    const auto batch = opened->next_batch(0, {}, {});
    REQUIRE(batch);
    CHECK(batch->hash == plain->hash);
    const std::vector<Column> expected{
        {"Foam \"%\"", std::int64_t{2}},
        {"glass", Text{"Glass 2"}},
        {"note", Blob{std::string("\0\xff", 2)}}};
    CHECK(batch->rows[1].more == expected);
    CHECK(batch->rows[1].columns == plain->rows[1].columns);

    Plain(file).exec(
        "DROP VIEW foamy; DROP INDEX by_glass; ALTER TABLE pours DROP COLUMN loud; ALTER TABLE "
        "pours DROP COLUMN note"
    );
    CHECK(opened->hash_at(batch->last_seq) == batch->hash);
    CHECK(opened->next_batch(0, {}, {})->rows[1].more.size() == 2);
}

TEST_CASE("Added columns never cause a pour to be truncated") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_journal(file, "gen8", 3);
    journal::adopt(file);
    const auto opened = journal::Journal::open(file);
    const auto plain = opened->next_batch(0, {}, {});
    REQUIRE(plain);
    Plain writer(file);
    SECTION("by its size") {
        writer.exec("ALTER TABLE pours ADD COLUMN picture BLOB; ALTER TABLE pours ADD COLUMN b INT"
        );
        writer.exec("UPDATE pours SET b = 1, picture = zeroblob(300000) WHERE rowid = 2");
        const auto batch = opened->next_batch(0, {}, {});
        CHECK_FALSE(batch->truncated);
        CHECK(batch->rows.size() == 3);
        CHECK(batch->rows[1].more == std::vector<Column>{{"b", std::int64_t{1}}});
        CHECK(batch->rows[1].columns == plain->rows[1].columns);
    }
    SECTION("by its name, or by how many there are") {
        writer.exec(fmt::format("ALTER TABLE pours ADD COLUMN {} DEFAULT 1", std::string(65, 'x')));
        writer.exec("ALTER TABLE pours ADD COLUMN \"\" DEFAULT 1");
        writer.exec("ALTER TABLE pours ADD COLUMN \"\xff\" DEFAULT 1");
        for (std::size_t number = 0; number <= wire::max_columns; ++number) {
            writer.exec(fmt::format("ALTER TABLE pours ADD COLUMN c{} DEFAULT 1", number));
        }
        const auto batch = opened->next_batch(0, {}, {});
        CHECK(batch->rows[0].more.size() == wire::max_columns);
        CHECK(wire::decode_batch(wire::encode(*batch)).rows == batch->rows);
    }
}

TEST_CASE("A journal is recognised while another connection adds columns") {
    const bool adopted = GENERATE(false, true);
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_journal(file, "gen8", 3);
    if (adopted) {
        journal::adopt(file);
    }

    struct Migrator {
        Plain connection;
        int added = 0;
    } migrator{Plain(file)};

    // A commit before each of the reader's statements covers every gap between them.
    const auto add_column = [](unsigned, void* context, void*, void*) {
        auto& other = *static_cast<Migrator*>(context);
        const auto sql = fmt::format("ALTER TABLE pours ADD COLUMN c{} TEXT", other.added);
        other.added += other.connection.run(sql) == SQLITE_OK ? 1 : 0;
        return 0;
    };
    // Database keeps its handle private, but SQLite passes each new one to its extensions.
    // NOLINTNEXTLINE(cppcoreguidelines-avoid-non-const-global-variables): they get no context
    static sqlite3* handle = nullptr;
    const auto capture = reinterpret_cast<void (*)()>(+[](sqlite3* opened, char**, const void*) {
        handle = opened;
        return SQLITE_OK;
    });
    sqlite3_auto_extension(capture);
    journal::Database reader(file);
    sqlite3_cancel_auto_extension(capture);
    sqlite3_trace_v2(handle, SQLITE_TRACE_STMT, add_column, &migrator);
    const auto found = journal::recognise(reader);
    CHECK(migrator.added > 2);
    CHECK(found.kind == journal::Recognised::Kind::revision);
    CHECK(found.name == (adopted ? "j0001" : "gen8"));
}
