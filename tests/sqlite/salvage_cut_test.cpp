// What a power cut and a card that forgets a write leave behind: the one is no damage, the other
// is.
#include <fstream>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "agent/journal/file/checkpoint.hpp"
#include "agent/journal/journal.hpp"
#include "agent/journal/schema/repair/damage_check.hpp"
#include "tests/sqlite/files.hpp"
#include "tests/sqlite/salvage_checks.hpp"
#include "tests/support/long_run.hpp"

namespace fs = std::filesystem;
using namespace tapline;
using namespace tapline::test;

namespace {

constexpr std::int64_t frame_bytes = 4120;

/// Only the first sector of the frame's page came to the card.
void tear_frame(const fs::path& file, std::int64_t frame) {
    std::fstream stream(file.string() + "-wal", std::ios::binary | std::ios::in | std::ios::out);
    stream.seekp(32 + frame * frame_bytes + 24 + 512);
    stream << std::string(4096 - 512, '\0');
}

std::string bytes_at(const fs::path& file, std::int64_t page) {
    std::string bytes(4096, '\0');
    std::ifstream stream(file, std::ios::binary);
    stream.seekg((page - 1) * 4096);
    stream.read(bytes.data(), 4096);
    return bytes;
}

}  // namespace

TEST_CASE("marks that a power cut tore cost no pour, and nothing is salvaged") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {1'500, 0, 1});
    {
        auto journal = journal::Journal::open(file);
        while (journal->mark_held(1'500, 500).more) {
        }
        copy_journal(file, dir / "cut.db");
    }
    const auto frames = static_cast<std::int64_t>(fs::file_size(dir / "cut.db-wal")) / frame_bytes;
    REQUIRE(frames > 20);
    const auto torn = dir / "torn.db";
    const std::int64_t stride = is_long_run() ? 1 : 5;
    for (std::int64_t frame = frames / 2 % stride; frame < frames; frame += stride) {
        CAPTURE(frame);
        copy_journal(dir / "cut.db", torn);
        tear_frame(torn, frame);
        CHECK_FALSE(dry_run(torn).damaged);
        // What is written now stands before older frames with the same salts.
        Plain tap(torn);
        tap.exec("PRAGMA wal_autocheckpoint=0");
        REQUIRE(tap.insert(release("gen8").insert, id_of(1'501), 100) == 0);
        copy_journal(torn, dir / "again.db");
        CHECK_FALSE(dry_run(dir / "again.db").damaged);
        if (frame == frames / 2) {
            journal::Database database(torn);
            CHECK(journal::Checkpointer(database).run() == 0);
        }
    }
}

TEST_CASE("what was poured since a frame broke stays, and so does what stood behind it") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {100, 0, 1});
    const auto pour = [](Plain& tap, int first, int count) {
        for (int number = first; number < first + count; ++number) {
            REQUIRE(tap.insert(release("gen8").insert, id_of(number), 100) == 0);
        }
    };
    const auto cut = dir / "cut.db";
    {
        Plain tap(file);
        tap.exec("PRAGMA wal_autocheckpoint=0");
        pour(tap, 101, 30);
        copy_journal(file, cut);
    }
    // A bit in the middle: SQLite doesn't see the commits behind it any more.
    const auto frames =
        static_cast<std::int64_t>(fs::file_size(cut.string() + "-wal")) / frame_bytes;
    {
        std::fstream wal(cut.string() + "-wal", std::ios::binary | std::ios::in | std::ios::out);
        const auto at = 32 + frames / 3 * frame_bytes + 24 + 2'000;
        wal.seekg(at);
        const char old = static_cast<char>(wal.get());
        wal.seekp(at);
        wal.put(static_cast<char>(old ^ 1));
    }
    const int since = GENERATE(0, 1, 3, 10);
    const bool beside = GENERATE(false, true);
    CAPTURE(since, beside);
    Plain tap(cut);
    tap.exec("PRAGMA wal_autocheckpoint=0");
    pour(tap, 201, since);
    salvage::SalvageOptions options;
    options.deadline = std::chrono::minutes(1);
    int poured = since;
    options.progress = [&](std::string_view stage) {
        if (beside && stage == "write the new journal") {
            pour(tap, 201 + poured++, 1);
        }
    };
    CHECK(salvage::salvage(cut, options).changed);
    CHECK_FALSE(dry_run(cut).damaged);
    // A pour that got an older one's number, on a page that only its own frame has, is in doubt:
    // the evidence has the other's id.
    const auto count = [&tap](const std::string& what) {
        return std::stoi(tap.one("SELECT count(*) FROM " + what));
    };
    CHECK(
        count("pours WHERE client_tx_id NOT NULL") +
            count("tapline_salvage WHERE evidence LIKE '%\"id_in_index\"%'") ==
        130 + poured
    );
}

TEST_CASE("pours of a page that the card never wrote are found, though a batch went without them") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {300, 0, 1});
    const auto page = map_pages(file).rows.rbegin()->first;
    const auto old = bytes_at(file, page);
    {
        Plain tap(file);
        for (int number = 301; number <= 400; ++number) {
            REQUIRE(tap.insert(release("gen8").insert, id_of(number), 100) == 0);
        }
        tap.exec("PRAGMA wal_checkpoint(TRUNCATE)");
    }
    std::fstream(file, std::ios::binary | std::ios::in | std::ios::out).seekp((page - 1) * 4096)
        << old;
    const auto lost = 400 - std::stoll(Plain(file).one("SELECT count(*) FROM pours NOT INDEXED"));
    REQUIRE(lost > 0);
    CHECK_FALSE(journal::DamageCheck().run(file, std::chrono::seconds(60)).value().empty());
    if (GENERATE(false, true)) {
        auto journal = journal::Journal::open(file);
        const auto batch = journal->next_batch(0, {}, {});
        REQUIRE(batch->last_seq == 400);
        journal::AckRecord ack;
        ack.first_seq = 1;
        ack.acked_through = 400;
        ack.hash = batch->hash;
        journal->record_ack(ack);
    }
    const auto report = dry_run(file);
    CHECK(report.damaged);
    CHECK(report.whole == 400 - lost);
    CHECK(doubts(report, "id_only") == lost);
    CHECK(report.settled_through == 0);
}

TEST_CASE("pours that were given the numbers of forgotten ones are in quarantine, not gone") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    make_known_journal(file, {240, 0, 1});
    const auto checkpoint = [&] { Plain(file).exec("PRAGMA wal_checkpoint(TRUNCATE)"); };
    const auto pour = [&](int first, int count) {
        for (int number = first; number < first + count; ++number) {
            Plain(file).insert(release("gen8").insert, id_of(number), 100);
        }
    };
    const auto root =
        std::stoll(Plain(file).one("SELECT rootpage FROM sqlite_schema WHERE name = 'pours'"));
    const auto before = bytes_at(file, root);
    pour(241, 40);
    checkpoint();
    {
        std::fstream stream(file, std::ios::binary | std::ios::in | std::ios::out);
        stream.seekp((root - 1) * 4096);
        stream << before;
    }
    pour(281, 6);
    const auto report = salvage::salvage(file);
    CHECK(report.whole == 280);
    CHECK(doubts(report, "second") == 6);
    const auto ids = Plain(file).rows("SELECT client_tx_id FROM pours WHERE client_tx_id NOT NULL");
    CHECK(std::set(ids.begin(), ids.end()).size() == 286);
}
