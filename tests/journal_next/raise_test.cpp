// How far a journal goes up and down, with two revisions that no release has yet.
#include "agent/journal/schema/adoption/raise.hpp"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <tuple>

#include <unistd.h>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "agent/journal/check.hpp"
#include "agent/journal/file/database.hpp"
#include "agent/journal/journal.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "agent/journal/schema/ledger.hpp"
#include "agent/salvage/salvage.hpp"
#include "common/error.hpp"

namespace tapline::journal {

namespace {

namespace fs = std::filesystem;
using revision::Direction;

/// A journal of one's own directory.
struct Room {
    fs::path directory = fs::temp_directory_path() / fmt::format("tapline-raise-{}", ::getpid());
    fs::path file = directory / "journal.db";

    Room() {
        fs::remove_all(directory);
        fs::create_directories(directory);
    }

    ~Room() { fs::remove_all(directory); }

    Room(const Room&) = delete;
    Room& operator=(const Room&) = delete;

    void central(const std::string& revision, const std::string& minimum = "") const {
        remember_central(file, {revision, minimum});
    }

    [[nodiscard]] std::string revision() const { return Journal::open(file)->identity().revision; }

    [[nodiscard]] auto backups() const {
        return std::count_if(fs::directory_iterator(directory), {}, [](const auto& entry) {
            return entry.path().string().find(".tapline-backup-") != std::string::npos;
        });
    }

    [[nodiscard]] std::string moved(Direction direction, const std::string& target) const {
        try {
            return migrate_file(file, direction, target).result.current;
        } catch (const Error& error) {
            CHECK(error.kind() == ErrorKind::refused);
            return error.code();
        }
    }
};

}  // namespace

TEST_CASE("what central reports is at or above what a revision requires, by its number") {
    CHECK(central_has("", ""));
    CHECK(central_has("t0006_compat", "t0006_compat"));
    CHECK(central_has("t0006_compat", "t0007_x"));
    CHECK(central_has("t0009_x", "t0010_y"));
    CHECK_FALSE(central_has("t0007_x", "t0006_compat"));
    CHECK_FALSE(central_has("t0006_compat", "t0006_other"));
    CHECK_FALSE(central_has("t0006_compat", ""));
    CHECK_FALSE(central_has("t0006_compat", "t"));
    CHECK_FALSE(central_has("t0006_compat", "t99999999999999999999_x"));
    CHECK_FALSE(central_has("other", "t0006_compat"));
}

TEST_CASE("every journal revision after the first says which central it needs") {
    for (const auto& each : journal_lineage().revisions()) {
        const bool later = each.id.starts_with('j') && each.id != first_journal_revision;
        CHECK(later == !each.requires_central.empty());
    }
}

TEST_CASE("a journal goes up to what central is ready for, and no step further") {
    const auto& lineage = journal_lineage();
    CHECK(highest_for(lineage, "j0001", "") == "j0001");
    CHECK(highest_for(lineage, "j0001", "t0005_trust") == "j0001");
    CHECK(highest_for(lineage, "j0001", "t0006_compat") == "j0002");
    CHECK(highest_for(lineage, "j0001", "t9000_later") == "j0003");
    CHECK(highest_for(lineage, "j0002", "t0005_trust") == "j0002");
    CHECK(highest_for(lineage, "j0007", "t9000_later") == "j0007");
}

TEST_CASE("a raise that would break what the tap's program sends is refused, and another isn't") {
    Room room;
    adopt(room.file);
    room.central("t0006_compat");
    MigrateOptions options;
    // Works at j0001, which has 17 columns.
    options.writer_statements = {
        "INSERT INTO pours (client_tx_id, volume_ml) VALUES (?, ?)",
        "INSERT INTO pours VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)"};
    try {
        migrate_file(room.file, Direction::upgrade, "j0002", options);
        FAIL("raised");
    } catch (const Error& error) {
        CHECK(error.code() == "breaks_writer");
        CHECK(error.kind() == ErrorKind::refused);
        CHECK_THAT(error.what(), Catch::Contains("registered statement 2"));
        CHECK_THAT(error.what(), Catch::Contains("17 values"));
        CHECK_FALSE(error.hint().empty());
    }
    CHECK(room.revision() == "j0001");
    CHECK(check(room.file, options.writer_statements).problem == "breaks_writer");

    options.writer_statements.pop_back();
    CHECK(migrate_file(room.file, Direction::upgrade, "j0002", options).result.current == "j0002");
    CHECK(check(room.file, options.writer_statements).problem.empty());
}

TEST_CASE("what somebody added to pours stays through later revisions, up and down") {
    Room room;
    adopt(room.file);
    room.central("t9000_later");
    {
        Database tap(room.file);
        tap.exec("ALTER TABLE pours ADD COLUMN note TEXT COLLATE NOCASE DEFAULT 'none'");
        tap.exec("INSERT INTO pours (client_tx_id, note) VALUES ('a', 'Mine')");
    }
    const auto note = [&] { return Database(room.file).text("SELECT note FROM pours"); };
    const std::pair<Direction, std::string> steps[] = {
        {Direction::upgrade, "j0003"},
        {Direction::downgrade, "j0001"},
        {Direction::downgrade, "gen8"},
        {Direction::upgrade, "j0002"}};
    for (const auto& [direction, target] : steps) {
        CAPTURE(target);
        CHECK(room.moved(direction, target) == target);
        CHECK(note() == "Mine");
        if (target != "gen8") {
            const auto batch = Journal::open(room.file)->next_batch(0, {}, {});
            REQUIRE(batch);
            CHECK(batch->rows[0].more == std::vector<Column>{{"note", Text{"Mine"}}});
        }
    }
}

TEST_CASE("a salvage tells a later revision's column from one that somebody added before it") {
    Room room;
    adopt(room.file);
    room.central("t9000_later");
    const auto run = [&](std::string_view sql) { Database(room.file).exec(sql); };
    run("ALTER TABLE pours ADD COLUMN twice INTEGER AS (volume_ml * 2) STORED");
    run("ALTER TABLE pours ADD COLUMN note INTEGER DEFAULT 5");
    const std::string pour =
        "INSERT INTO pours (card_uid, tap_id, duration_ms, volume_ml, price_cents, client_tx_id, ";
    run(pour + "note) VALUES ('04a2b6c1', 1, 6000, 300, 150, 'a', 1)");
    CHECK(room.moved(Direction::upgrade, "j0003") == "j0003");
    run(pour + "note, glass_ml, foam_ml) VALUES ('04a2b6c1', 1, 6000, 300, 150, 'b', 2, 300, 40)");
    run("PRAGMA wal_checkpoint(TRUNCATE)");
    const auto root = Database(room.file).integer(
        "SELECT rootpage FROM sqlite_schema WHERE name = 'tapline_clock'"
    );
    {
        std::fstream stream(room.file, std::ios::binary | std::ios::in | std::ios::out);
        stream.seekp((root - 1) * 4096);
        stream << std::string(4096, '\0');
    }
    const auto report = salvage::salvage(room.file);
    CHECK(report.damaged);
    CHECK(report.whole == 2);
    CHECK(
        Database(room.file).text("SELECT group_concat(client_tx_id || '-' || note || '-' || "
                                 "COALESCE(glass_ml || '-' || foam_ml, ''), ' ') FROM pours WHERE "
                                 "client_tx_id IS NOT NULL") == "a-1- b-2-300-40"
    );
}

TEST_CASE("a new journal is adopted at what needs no central; a verb doesn't go further either") {
    Room room;
    CHECK(adopt(room.file).head == "j0001");
    CHECK(room.moved(Direction::upgrade, "head") == "central_not_ready");
    CHECK(room.moved(Direction::upgrade, "j0002") == "central_not_ready");
    room.central("t0006_compat");
    CHECK(room.moved(Direction::upgrade, "j0003") == "central_not_ready");
    CHECK(room.revision() == "j0001");
    CHECK(room.moved(Direction::upgrade, "j0002") == "j0002");
    CHECK(room.revision() == "j0002");
    room.central("t9000_later");
    CHECK(adopt(room.file).head == "j0003");
    CHECK(room.revision() == "j0003");
    CHECK_FALSE(adopt(room.file).changed);
    fs::remove(room.file.string() + ".tapline.central");
    CHECK_FALSE(adopt(room.file).changed);
    CHECK(room.revision() == "j0003");
}

TEST_CASE("stepping down ends at what a contract has fixed, and leaves no backup behind") {
    Room room;
    std::ignore = adopt(room.file);
    room.central("t9000_later", "j0002");
    CHECK(room.moved(Direction::upgrade, "head") == "j0003");
    const auto before = room.backups();
    CHECK(room.moved(Direction::downgrade, "j0001") == "below_minimum");
    CHECK(room.moved(Direction::downgrade, "gen8") == "below_minimum");
    CHECK(room.backups() == before);
    CHECK(room.moved(Direction::downgrade, "j0002") == "j0002");
    CHECK(room.moved(Direction::downgrade, "-1") == "below_minimum");
    room.central("t9000_later", "j0009");
    CHECK(room.moved(Direction::downgrade, "j0001") == "below_minimum");
    room.central("t9000_later");
    CHECK(room.moved(Direction::downgrade, "gen8") == "gen8");
}

TEST_CASE("the journal of a newer agent goes down to the highest revision that is known here") {
    Room room;
    std::ignore = adopt(room.file);
    room.central("t9000_later");
    REQUIRE(room.moved(Direction::upgrade, "head") == "j0003");
    {
        // As a still newer agent left it: two steps that this program has no file for.
        Database database(room.file);
        for (const auto& [id, revises] : {std::pair("j0004", "j0003"), {"j0005", "j0004"}}) {
            LogEntry entry;
            entry.revision = entry.current_after = id;
            entry.revises = revises;
            entry.direction = "upgrade";
            entry.applied_at = "2027-01-01T00:00:00Z";
            entry.downgrade_sql =
                fmt::format("-- tapline: downgrade\nDROP TABLE made_by_{};\n", id);
            database.exec(fmt::format("CREATE TABLE made_by_{} (a)", id));
            append_ledger(database, entry);
        }
    }
    CHECK_THROWS_AS(Journal::open(room.file), Error);
    CHECK(lower_file(room.file).result.current == "j0003");
    CHECK(room.revision() == "j0003");
    CHECK_FALSE(lower_file(room.file).result.changed);
}

TEST_CASE("a raise that fails leaves the journal as it was, and no backup of it") {
    Room room;
    std::ignore = adopt(room.file);
    room.central("t0006_compat");
    const auto before = room.backups();
    MigrateOptions options;
    options.progress = [](std::string_view stage) {
        if (stage == "commit") {
            throw Error(ErrorKind::storage_full, "disk_full", "no room", "make some");
        }
    };
    CHECK_THROWS_AS(migrate_file(room.file, Direction::upgrade, "j0002", options), Error);
    CHECK(room.backups() == before);
    CHECK(room.revision() == "j0001");
    CHECK(room.moved(Direction::upgrade, "j0002") == "j0002");
    CHECK(room.backups() == before + 1);
}

TEST_CASE("what central said is kept beside the journal, and nonsense there is nothing") {
    Room room;
    CHECK(read_central_word(room.file) == CentralWord{});
    room.central("t0006_compat", "j0001");
    CHECK(read_central_word(room.file) == CentralWord{"t0006_compat", "j0001"});
    const auto path = room.file.string() + ".tapline.central";
    const auto written = fs::last_write_time(path);
    room.central("t0006_compat", "j0001");
    CHECK(fs::last_write_time(path) == written);
    std::ofstream(path) << R"({"central_revision": 7})";
    CHECK(read_central_word(room.file) == CentralWord{});
    std::ofstream(path) << "{";
    CHECK(read_central_word(room.file) == CentralWord{});
}

}  // namespace tapline::journal
