// A tap's SQLite may be newer than the agent's, and may have collations and functions of its own.
#include <algorithm>

#include <catch2/catch.hpp>
#include <sqlite3.h>

#include "agent/journal/check.hpp"
#include "agent/journal/file/backup.hpp"
#include "agent/journal/file/integrity.hpp"
#include "agent/journal/journal.hpp"
#include "agent/journal/schema/repair/damage_check.hpp"
#include "tests/sqlite/files.hpp"
#include "tests/sqlite/salvage_checks.hpp"

using namespace tapline;        // NOLINT(google-build-using-namespace): test file
using namespace tapline::test;  // NOLINT(google-build-using-namespace): test file

namespace {

constexpr std::string_view create_calibration =
    "CREATE TABLE calibration (tap TEXT UNIQUE, pulses DEFAULT 5600); "
    "INSERT INTO calibration VALUES ('left', 5712)";

/// Runs `sql`, and respells its number 5600 in a syntax that no SQLite has yet.
void create_as_newer_sqlite(const std::filesystem::path& file, std::string_view sql) {
    Plain tap(file);
    tap.exec("PRAGMA writable_schema = ON; BEGIN IMMEDIATE");
    tap.exec(sql);
    tap.exec("UPDATE sqlite_schema SET sql = replace(sql, '5600', '5#600'); COMMIT");
}

std::string found_damage(const std::filesystem::path& file) {
    return journal::DamageCheck().run(file, std::chrono::minutes(1)).value();
}

std::string code_of_refusal(const std::function<void()>& action) {
    try {
        action();
    } catch (const Error& error) {
        return error.code();
    }
    return "none";
}

void require_sends(journal::Journal& journal) {
    const auto batch = journal.next_batch(10, journal.identity().acked_hash, {});
    journal.try_pour();
    REQUIRE(batch.value().rows.size() >= 10);
}

}  // namespace

TEST_CASE("A tap's object in a newer syntax is no damage, and pours are sent", "[unreadable]") {
    const auto [sql, name] = GENERATE(table<std::string_view, std::string>(
        {{create_calibration, "table calibration"},
         {"CREATE VIEW large AS SELECT * FROM pours WHERE volume_ml > 5600", "view large"},
         {"CREATE TRIGGER note AFTER INSERT ON pours BEGIN SELECT 5600; END", "trigger note"}}
    ));
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {20, 10, 10});
    auto running = journal::Journal::open(file);
    create_as_newer_sqlite(file, sql);
    CHECK(code_of_refusal([&] { require_sends(*running); }) == "busy");
    require_sends(*running);
    running.reset();
    require_sends(*journal::Journal::open(file));
    CHECK(found_damage(file).empty());
    CHECK_FALSE(salvage::salvage(file).damaged);
    journal::Database database(file);
    CHECK(journal::unreadable_objects(database) == std::vector{name});
    CHECK(code_of_refusal([&] { std::ignore = make_backup(database); }) == "unreadable_schema");
    CHECK_THROWS_WITH(journal::check(file, {}), Catch::Contains("can't read " + name));
}

TEST_CASE("Pours whose own schema is too new are neither written nor salvaged", "[unreadable]") {
    const std::string_view sql = GENERATE(
        "CREATE INDEX large ON pours (status) WHERE volume_ml > 5600",
        "ALTER TABLE pours ADD pulses DEFAULT 5600"
    );
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {20, 10, 10});
    create_as_newer_sqlite(file, create_calibration);
    {
        journal::Database running(file);
        create_as_newer_sqlite(file, sql);
        const auto write = [&] { journal::Transaction(running).commit(); };
        CHECK(code_of_refusal(write) == "unreadable_schema");
    }
    const auto open = [&] { std::ignore = journal::Journal::open(file); };
    CHECK(code_of_refusal(open) == "unreadable_schema");
    CHECK(code_of_refusal([&] { std::ignore = salvage::salvage(file); }) == "unreadable_schema");
    salvage::SalvageOptions options;
    options.drop_unreadable = true;
    CHECK(std::ranges::contains(salvage::salvage(file, options).left_behind, "table calibration"));
    require_sends(*journal::Journal::open(file));
}

TEST_CASE("Damage is found beside an unreadable table, which the salvage names", "[unreadable]") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {20, 10, 10});
    const auto map = map_pages(file);
    create_as_newer_sqlite(file, create_calibration);
    flip_bit(file, (map.rows.begin()->first - 1) * map.page_size + 3, 7);
    CHECK_FALSE(found_damage(file).empty());
    // SQLite may list the damage, or fail at it.
    std::vector<std::string> errors;
    const std::string code = code_of_refusal([&] {
        journal::Database database(file);
        errors = journal::integrity_errors(database, journal::CheckDepth::quick);
    });
    CHECK((code == "damaged" || !errors.empty()));
    CHECK(salvage::salvage(file).left_behind == std::vector<std::string>{"table calibration"});
}

TEST_CASE("A collation of the tap's own is no damage", "[unreadable]") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {20, 10, 10});
    {
        Plain tap(file);
        const auto by_length = [](void*, int left, const void*, int right, const void*) {
            return left - right;
        };
        sqlite3_create_collation(tap.handle(), "by_length", SQLITE_UTF8, nullptr, by_length);
        tap.exec(
            "CREATE TABLE beers (name TEXT UNIQUE COLLATE by_length); "
            "INSERT INTO beers VALUES ('Pils'), ('Ale')"
        );
    }
    CHECK(found_damage(file).empty());
    CHECK_FALSE(salvage::salvage(file).damaged);
    require_sends(*journal::Journal::open(file));
    CHECK_THROWS_WITH(journal::check(file, {}), Catch::Contains("can't read table beers"));
}
