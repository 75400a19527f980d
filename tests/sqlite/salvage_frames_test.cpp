// Pours behind a broken frame of the -wal outlast whatever ends a salvage early.
#include <algorithm>
#include <csignal>
#include <functional>
#include <set>

#include <sys/resource.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "agent/journal/file/damaged_files.hpp"
#include "agent/journal/file/wal_file.hpp"
#include "agent/journal/journal.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "tests/sqlite/files.hpp"
#include "tests/sqlite/salvage_checks.hpp"

namespace fs = std::filesystem;
using namespace tapline;        // NOLINT(google-build-using-namespace): test file
using namespace tapline::test;  // NOLINT(google-build-using-namespace): test file

namespace {

constexpr int old_pours = 2'000;  // more pages than one step of the copy takes
constexpr int fresh_pours = 30;

void pour(const fs::path& file, int first, int count) {
    Plain tap(file);
    tap.exec("PRAGMA wal_autocheckpoint=0");
    for (int number = first; number < first + count; ++number) {
        REQUIRE(tap.insert(release("gen8").insert, id_of(number), 100) == 0);
    }
}

/// As a power cut leaves a journal: the last pours are in the -wal only, where a bit has flipped.
struct Torn {
    explicit Torn(const std::function<void(const fs::path&)>& before_them = {}) {
        const auto live = dir / "live.db";
        make_known_journal(live, {old_pours, 600, 40});
        Plain holds_it(live);
        holds_it.exec("PRAGMA wal_autocheckpoint=0; SELECT count(*) FROM pours");
        pour(live, old_pours + 1, fresh_pours / 3);
        const auto at = fs::file_size(live.string() + "-wal") + 24 + 2'000;
        if (before_them) {
            before_them(live);
        }
        pour(live, old_pours + 1 + fresh_pours / 3, fresh_pours - fresh_pours / 3);
        copy_journal(live, file);
        flip_bit(file.string() + "-wal", static_cast<std::int64_t>(at), 3);
    }

    [[nodiscard]] int fresh() const {
        const auto ids = Plain(file).rows(
            fmt::format("SELECT client_tx_id FROM pours WHERE client_tx_id IS NOT NULL")
        );
        const std::set<std::string> all(ids.begin(), ids.end());
        CHECK(all.size() == ids.size());
        int found = 0;
        for (int number = old_pours + 1; number <= old_pours + fresh_pours + 9; ++number) {
            found += static_cast<int>(all.count(id_of(number)));
        }
        return found;
    }

    TempDir dir;
    fs::path file = dir / "local_journal.db";
};

void kill_at(const fs::path& file, const std::string& stage) {
    const int exit_code = in_child([&] {
        salvage::SalvageOptions options;
        options.progress = [&](std::string_view now) {
            if (now == stage) {
                ::raise(SIGKILL);
            }
        };
        static_cast<void>(salvage::salvage(file, options));
    });
    REQUIRE(exit_code == -SIGKILL);
}

}  // namespace

TEST_CASE("A salvage that runs out of time brings the pours behind a broken frame back") {
    const Torn torn;
    salvage::SalvageOptions hasty;
    hasty.deadline = std::chrono::milliseconds(-1);
    const auto report = salvage::salvage(torn.file, hasty);
    CHECK(report.brought_back == fresh_pours - fresh_pours / 3);
    CHECK(torn.fresh() == fresh_pours);
    CHECK(journal::waiting_directories(torn.file, journal::Waiting::all).empty());
    CHECK(journal::Journal::open(torn.file)->counts().max_seq >= old_pours + fresh_pours);
}

TEST_CASE("A killed salvage is finished, though the tap has poured over the broken frame") {
    const Torn torn;
    kill_at(torn.file, GENERATE("copy", "look at every page", "put it in place"));
    pour(torn.file, old_pours + fresh_pours + 1, 3);
    CHECK_THROWS_WITH(
        journal::Journal::open(torn.file), Catch::Contains("some of its pours wait in")
    );
    CHECK(salvage::salvage(torn.file).changed);
    CHECK(torn.fresh() == fresh_pours + 3);
    CHECK(journal::Journal::open(torn.file)->counts().max_seq >= old_pours + fresh_pours);
    CHECK_FALSE(salvage::salvage(torn.file).changed);
}

TEST_CASE("Pours written over broken frames survive a second power cut") {
    const Torn torn;
    kill_at(torn.file, "copy");
    const auto first = old_pours + fresh_pours + 1;
    std::int64_t frames = 0;
    {
        Plain holds_it(torn.file);
        holds_it.exec("PRAGMA wal_autocheckpoint=0; SELECT count(*) FROM pours");
        pour(torn.file, first, 4);
        frames = journal::read_wal(torn.file.string() + "-wal", 4096).frames;
        pour(torn.file, first + 4, 5);
        copy_journal(torn.file, torn.dir / "cut");
    }
    copy_journal(torn.dir / "cut", torn.file);
    flip_bit(torn.file.string() + "-wal", 32 + frames * 4'120 + 24 + 2'000, 3);
    CHECK(salvage::salvage(torn.file).changed);
    CHECK(torn.fresh() == fresh_pours + 9);
    // Pages may be there in several copies; no pour is.
    CHECK(Plain(torn.file).one("SELECT count(*) FROM pours WHERE client_tx_id IS NULL") == "1");
}

TEST_CASE("Broken frames that can't be copied keep the next start from opening the journal") {
    const Torn torn;
    const int exit_code = in_child([&] {
        const rlimit small{16'384, 16'384};
        ::setrlimit(RLIMIT_FSIZE, &small);
        ::signal(SIGXFSZ, SIG_IGN);
        try {
            static_cast<void>(salvage::salvage(torn.file));
        } catch (const Error&) {
            ::_exit(7);
        }
    });
    REQUIRE(exit_code == 7);
    CHECK_THROWS_WITH(journal::Journal::open(torn.file), Catch::Contains("wrong checksums"));
    CHECK(salvage::salvage(torn.file).changed);
    CHECK(torn.fresh() == fresh_pours);
}

TEST_CASE("Frames of a journal that was here before wait until this one is adopted") {
    const Torn torn;
    kill_at(torn.file, "put it in place");
    for (const std::string suffix : {"", "-wal", "-shm"}) {
        fs::remove(torn.file.string() + suffix);
    }
    make_journal(torn.file, "gen8", 3);
    CHECK_THROWS_WITH(salvage::salvage(torn.file), Catch::Contains("isn't adopted"));
    CHECK(Plain(torn.file).one("SELECT count(*) FROM pours") == "3");
    journal::adopt(torn.file);
    CHECK(salvage::salvage(torn.file).brought_back > 0);
    CHECK(torn.fresh() == fresh_pours);
}

TEST_CASE("A postponed recovery does not block the journal") {
    const Torn torn;
    kill_at(torn.file, "put it in place");
    pour(torn.file, old_pours + fresh_pours + 1, 1);
    const auto kept = journal::waiting_directories(torn.file, journal::Waiting::due);
    REQUIRE(kept.size() == 1);
    // Unreadable as a journal, until somebody repairs it.
    fs::rename(kept[0] / "journal.db", torn.dir / "aside");
    fs::create_directory(kept[0] / "journal.db");
    salvage::SalvageOptions alone;
    alone.max_kept = 3;
    CHECK_THROWS_AS(salvage::salvage(torn.file, alone), Error);
    CHECK(journal::Journal::open(torn.file)->counts().max_seq > old_pours);
    fs::remove(kept[0] / "journal.db");
    fs::rename(torn.dir / "aside", kept[0] / "journal.db");
    CHECK(salvage::salvage(torn.file).brought_back == fresh_pours - fresh_pours / 3);
    CHECK(torn.fresh() == fresh_pours + 1);
}

TEST_CASE("Copies of repeatedly broken frames do not fill the SD card") {
    const Torn torn;
    salvage::SalvageOptions no_new_journal;
    no_new_journal.max_kept = 0;
    int number = old_pours + fresh_pours + 10;
    for (int cut = 0; cut < 8; ++cut) {
        CAPTURE(cut);
        CHECK(salvage::salvage(torn.file, no_new_journal).brought_back > 0);
        CHECK(journal::damaged_directories(torn.file).size() <= 4);
        std::uintmax_t at = 0;
        {
            Plain holds_it(torn.file);
            holds_it.exec("PRAGMA wal_autocheckpoint=0; SELECT count(*) FROM pours");
            pour(torn.file, number, 5);
            at = fs::file_size(torn.file.string() + "-wal") + 24 + 2'000;
            pour(torn.file, number + 5, 5);
            copy_journal(torn.file, torn.dir / "cut");
        }
        copy_journal(torn.dir / "cut", torn.file);
        flip_bit(torn.file.string() + "-wal", static_cast<std::int64_t>(at), 3);
        number += 10;
    }
}

TEST_CASE("Pours that were pruned behind a broken frame don't come back") {
    const Torn torn([](const fs::path& live) {
        const auto journal = journal::Journal::open(live);
        journal->note_prunable(200);
        journal::PruneOrder now;
        now.at_least = 1;
        REQUIRE(journal->prune(now).through == 200);
    });
    CHECK(salvage::salvage(torn.file).changed);
    CHECK(torn.fresh() == fresh_pours);
    CHECK(
        Plain(torn.file).one(
            "SELECT count(*) FROM pours WHERE substr(client_tx_id, -12) <= '0000000000c8'"
        ) == "0"
    );
}

TEST_CASE("Pours after a broken frame are recovered despite an older damaged page") {
    const Torn torn;
    const auto map = map_pages(torn.dir / "live.db");
    zero_page(torn.file, map, nth(pages_of(map.rows), 1));
    kill_at(torn.file, "copy");
    pour(torn.file, old_pours + fresh_pours + 1, 5);
    const auto report = salvage::salvage(torn.file);
    // Both are told: the new journal, and what was brought back into it.
    CHECK(report.pages > 0);
    CHECK(report.brought_back > 0);
    CHECK(fs::exists(*report.kept / "journal.db"));
    CHECK(torn.fresh() == fresh_pours + 5);
}
