// A card's flipped bit in the text of the schema and in tapline's own rows, which SQLite has no
// checksum for.
#include "agent/journal/schema/flipped.hpp"

#include <random>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "agent/journal/check.hpp"
#include "agent/journal/journal.hpp"
#include "common/error.hpp"
#include "tests/sqlite/files.hpp"
#include "tests/sqlite/salvage_checks.hpp"
#include "tests/support/long_run.hpp"

namespace fs = std::filesystem;
using namespace tapline;
using namespace tapline::test;

namespace {

/// Flips it in the one place of the file that has `text`, at `at` in it.
void flip_in_text(const fs::path& file, const std::string& text, std::size_t at, int bit) {
    const auto bytes = all_of(file);
    const auto found = bytes.find(text);
    REQUIRE(found != std::string::npos);
    REQUIRE(bytes.find(text, found + 1) == std::string::npos);
    flip_bit(file, static_cast<std::int64_t>(found + at), bit);
}

}  // namespace

TEST_CASE("a flipped bit in the schema's text costs no pour") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, usual);
    const auto map = map_pages(file);
    SECTION("a trigger's") {
        flip_in_text(file, "SELECT RAISE(ABORT, 'tapline: a pour is kept until", 9, 0);
    }
    SECTION("a column of the pours") {
        flip_in_text(file, "price_per_ml_at_pour REAL,\n    data TEXT", 19, 0);
    }
    SECTION("a column of the agent's own") {
        flip_in_text(file, "acked_hash", 9, 0);
    }
    CHECK(journal::check(file, {}).problem == "damaged");
    check_salvage(file, map, expect(map, usual, {}));
    CHECK(journal::check(file, {}).problem.empty());
}

TEST_CASE("a flipped bit in tapline's own rows costs no pour") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, usual);
    const auto map = map_pages(file);
    const auto [sql, same_journal] = GENERATE(
        std::pair{"tapline_journal SET acked_hash = substr(acked_hash, 1, 30)", true},
        std::pair{"tapline_journal SET journal_id = '&' || substr(journal_id, 2)", false},
        std::pair{"tapline_revision SET revision = 'j0021'", true},
        std::pair{"tapline_revision SET current_after = 'j0000'", true},
        std::pair{"tapline_revision SET digest = 'g' || substr(digest, 2)", true}
    );
    INFO(sql);
    const std::string id_of_it = "SELECT journal_id FROM tapline_journal";
    const auto id = Plain(file).one(id_of_it);
    Plain(file).exec(fmt::format("UPDATE {}", sql));
    CHECK_THROWS_AS(journal::Journal::open(file), Error);
    const auto report = salvage::salvage(file);
    CHECK(report.damaged);
    CHECK(report.whole == usual.pours);
    CHECK(report.doubtful == 0);
    CHECK((Plain(file).one(id_of_it) == id) == same_journal);
    CHECK(journal::Journal::open(file)->counts().max_seq == usual.pours + 1);
}

TEST_CASE("wherever a bit of the schema's text flips it is found") {
    const auto seed = GENERATE(range(1U, is_long_run() ? 400U : 20U));
    INFO("seed " << seed);
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {20, 10, 5});
    std::mt19937 random(seed);
    const auto pick = [&](std::size_t low, std::size_t high) {
        return std::uniform_int_distribution<std::size_t>(low, high)(random);
    };
    const auto texts = Plain(file).rows(
        "SELECT replace(sql, char(10), char(1)) FROM sqlite_schema WHERE sql IS NOT NULL AND name "
        "<> 'sqlite_sequence'"
    );
    const auto bytes = all_of(file);
    // A text that goes over several pages isn't there in one piece.
    constexpr std::size_t window = 40;
    std::size_t there = std::string::npos;
    while (there == std::string::npos) {
        auto text = texts.at(pick(0, texts.size() - 1));
        std::replace(text.begin(), text.end(), '\1', '\n');
        there = bytes.find(text.substr(pick(0, text.size() - window), window));
    }
    const auto byte = there + pick(0, window - 1);
    const auto bit = static_cast<int>(pick(0, 7));
    INFO(fmt::format("bit {} of {} in {}", bit, byte, bytes.substr(there, window)));
    flip_bit(file, static_cast<std::int64_t>(byte), bit);
    CHECK(dry_run(file).damaged);
}

TEST_CASE("what a hand changed in the schema is no damage") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, usual);
    Plain(file).exec(
        "DROP TRIGGER tapline_pour_is_kept; CREATE INDEX by_card ON pours (card_uid); CREATE TABLE "
        "notes (text)"
    );
    CHECK_FALSE(dry_run(file).damaged);
    CHECK(journal::check(file, {}).problem == "drift");
}
