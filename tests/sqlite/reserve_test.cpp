#include "agent/journal/file/reserve.hpp"

#include <chrono>
#include <optional>

#include <sys/stat.h>

#include <catch2/catch.hpp>
#include <sqlite3.h>

#include "agent/journal/journal.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "tests/sqlite/files.hpp"

namespace fs = std::filesystem;
using namespace tapline;
using namespace tapline::test;
using journal::Journal;
using journal::Reserve;

namespace {

Error full() {
    return Error(ErrorKind::storage_full, "disk_full", "no room", "make some");
}

fs::path served_journal(const TempDir& dir) {
    auto file = dir / "local_journal.db";
    make_journal(file, "gen8", 3);
    static_cast<void>(journal::adopt(file));
    return file;
}

}  // namespace

TEST_CASE("an agent that serves a journal holds room on its card") {
    const TempDir dir;
    const auto file = served_journal(dir);
    const auto reserve = file.string() + ".tapline.reserve";
    CHECK_FALSE(fs::exists(reserve));
    auto served = Journal::open(file);
    CHECK(fs::file_size(reserve) == 1U << 20U);

    const auto made = fs::last_write_time(reserve) - std::chrono::hours(1);
    fs::last_write_time(reserve, made);
    served->checkpoint();
    served.reset();
    served = Journal::open(file);
    CHECK(fs::last_write_time(reserve) == made);
}

TEST_CASE("a journal that an agent serves has free pages for the next pours, always") {
    const TempDir dir;
    const auto file = served_journal(dir);
    const auto served = Journal::open(file);
    Plain tap(file);
    const auto free_pages = [&] { return std::stoi(tap.one("PRAGMA freelist_count")); };
    int number = 100;
    for (int day = 0; day < 4; ++day) {
        REQUIRE(tap.insert(release("gen8").insert, id_of(++number), 250) == SQLITE_OK);
        while (served->checkpoint() > 0) {
        }
        CHECK(free_pages() >= 64);
        tap.exec("BEGIN");
        while (free_pages() > 10) {
            REQUIRE(tap.insert(release("gen8").insert, id_of(++number), 250) == SQLITE_OK);
        }
        tap.exec("COMMIT");
    }
}

TEST_CASE("what finds the card full runs once more with the room of the reserve") {
    const TempDir dir;
    const auto file = dir / "journal.db";
    const auto reserve = file.string() + ".tapline.reserve";
    Reserve room(file);
    REQUIRE(room.keep() == 0);

    int runs = 0;
    const auto answer = room.help([&] {
        if (++runs == 1) {
            throw full();
        }
        CHECK_FALSE(fs::exists(reserve));
        return 7;
    });
    CHECK(answer == 7);
    CHECK(runs == 2);
    CHECK(fs::file_size(reserve) == 1U << 20U);

    runs = 0;
    const auto never_fits = [&] {
        ++runs;
        throw full();
    };
    CHECK_THROWS_AS(room.help(never_fits), Error);
    CHECK(runs == 2);
    CHECK(fs::file_size(reserve) == 1U << 20U);

    runs = 0;
    const auto fails = [&] {
        ++runs;
        throw Error(ErrorKind::storage, "io_error", "a bad card", "change it");
    };
    CHECK_THROWS_AS(room.help(fails), Error);
    CHECK(runs == 1);
}

TEST_CASE("a -wal that somebody's reading made long gives its room back") {
    const TempDir dir;
    const auto file = served_journal(dir);
    const auto served = Journal::open(file);
    std::optional<Plain> reader(file);
    reader->exec("BEGIN; SELECT count(*) FROM pours");
    Plain tap(file);
    const fs::path wal = file.string() + "-wal";
    constexpr std::uintmax_t usual_bytes = 5U << 20U;
    int number = 100;
    while (fs::file_size(wal) < usual_bytes * 2) {
        REQUIRE(tap.insert(release("gen8").insert, id_of(++number), 250) == SQLITE_OK);
    }
    CHECK(served->checkpoint() > 0);
    reader.reset();
    for (int tries = 0; served->checkpoint() > 0; ++tries) {
        REQUIRE(tries < 3);
    }
    CHECK(fs::file_size(wal) <= usual_bytes);
    CHECK(tap.one("SELECT count(*) FROM pours") == std::to_string(3 + number - 100));
    REQUIRE(tap.insert(release("gen8").insert, id_of(number + 1), 250) == SQLITE_OK);
}

TEST_CASE("the -wal has blocks for further pours, however long it is at a start or grows later") {
    const TempDir dir;
    const auto file = served_journal(dir);
    const auto wal = file.string() + "-wal";
    Plain tap(file);
    int number = 100;
    const auto pour_until = [&](std::uintmax_t frames) {
        do {
            REQUIRE(tap.insert(release("gen8").insert, id_of(++number), 250) == SQLITE_OK);
        } while (fs::file_size(wal) < frames * 4120);
    };
    const auto spare_bytes = [&] {
        struct stat status {};

        REQUIRE(::stat(wal.c_str(), &status) == 0);
        return status.st_blocks * 512 - status.st_size;
    };
    auto served = Journal::open(file);
    pour_until(250);  // where a checkpoint becomes due
    CHECK(spare_bytes() >= 500'000);
    served.reset();
    pour_until(700);
    served = Journal::open(file);
    CHECK(spare_bytes() >= 500'000);
}
