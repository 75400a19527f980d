// A journal that others put something else under while it is open: cp and `.restore` keep the
// inode.
#include <fstream>

#include <catch2/catch.hpp>
#include <fmt/format.h>
#include <sqlite3.h>

#include "agent/journal/file/database.hpp"
#include "agent/journal/journal.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "common/error.hpp"
#include "tests/sqlite/files.hpp"

namespace fs = std::filesystem;
using namespace tapline;
using namespace tapline::test;
using journal::Journal;

namespace {

void pour_into(const fs::path& file, int first, int last) {
    for (int number = first; number <= last; ++number) {
        REQUIRE(Plain(file).insert(release("gen8").insert, id_of(number), 100) == SQLITE_OK);
    }
}

/// As `.restore` of the sqlite3 shell.
void write_over(const fs::path& file, const fs::path& copy) {
    Plain from(copy);
    Plain into(file);
    auto* const backup = sqlite3_backup_init(into.handle(), "main", from.handle(), "main");
    REQUIRE(backup != nullptr);
    REQUIRE(sqlite3_backup_step(backup, -1) == SQLITE_DONE);
    REQUIRE(sqlite3_backup_finish(backup) == SQLITE_OK);
}

journal::AckRecord ack_whole(const wire::Batch& batch) {
    journal::AckRecord ack;
    ack.first_seq = batch.first_seq;
    ack.acked_through = batch.last_seq;
    ack.hash = batch.hash;
    return ack;
}

template <typename Work>
std::string refusal_text_of(const Work& work) {
    try {
        work();
    } catch (const Error& error) {
        return error.code();
    }
    return "";
}

/// 30 pours are settled, and a copy is taken.
struct Bar {
    Bar() {
        make_journal(file, "gen8", 30);
        journal::adopt(file);
        opened = Journal::open(file);
        settled = opened->next_batch(0, {}, {}).value();
        opened->record_ack(ack_whole(settled));
        Plain(file).exec(fmt::format("VACUUM INTO '{}'", copy.string()));
    }

    [[nodiscard]] std::string unsettled() const {
        return Plain(file).one("SELECT count(*) FROM pours WHERE status IN ('new', 'held')");
    }

    TempDir dir;
    fs::path file = dir / "local_journal.db";
    fs::path copy = dir / "copy.db";
    std::unique_ptr<Journal> opened;
    wire::Batch settled;
};

}  // namespace

TEST_CASE("pours of a journal that was written over aren't taken for those of before") {
    Bar bar;
    pour_into(bar.file, 1001, 1005);
    const auto later = bar.opened->next_batch(30, bar.settled.hash, {}).value();
    const bool acked = GENERATE(true, false);
    if (acked) {
        bar.opened->record_ack(ack_whole(later));
    }
    write_over(bar.file, bar.copy);
    pour_into(bar.file, 2001, 2012);
    CHECK(refusal_text_of([&] {
              static_cast<void>(bar.opened->next_batch(later.last_seq, later.hash, {}));
          }) == "replaced");
    CHECK(refusal_text_of([&] { bar.opened->record_ack(ack_whole(later)); }) == "replaced");
    CHECK(bar.unsettled() == "12");
    CHECK(bar.opened->maintain_file() == acked);
    bar.opened.reset();
    const auto again = Journal::open(bar.file);
    CHECK(again->identity().acked_through == 30);
    CHECK(again->next_batch(30, bar.settled.hash, {})->rows.size() == 12);
}

TEST_CASE("A deleted journal takes acks, so that its last pours can be sent") {
    Bar bar;
    pour_into(bar.file, 1001, 1005);
    const auto batch = bar.opened->next_batch(30, bar.settled.hash, {}).value();
    for (const char* suffix : {"", "-wal", "-shm"}) {
        fs::remove(bar.file.string() + suffix);
    }
    fs::rename(bar.copy, bar.file);
    bar.opened->record_ack(ack_whole(batch));
    CHECK(bar.opened->identity().acked_through == 35);
    CHECK(bar.opened->maintain_file());
    bar.opened.reset();
    CHECK(Journal::open(bar.file)->identity().acked_through == 30);
}

TEST_CASE("nothing is written beside a -shm that was removed") {
    Bar bar;
    fs::remove(bar.file.string() + "-shm");
    pour_into(bar.file, 1001, 1005);
    CHECK(bar.opened->maintain_file());
    CHECK(refusal_text_of([&] { bar.opened->note_prunable(1); }) == "replaced");
    bar.opened.reset();
    const auto again = Journal::open(bar.file);
    CHECK(again->next_batch(30, bar.settled.hash, {})->rows.size() == 5);
    CHECK(again->mark_held(100, 100).rows == 5);
    CHECK(Plain(bar.file).one("PRAGMA integrity_check") == "ok");
}

TEST_CASE("a journal that lost its newest pours isn't gone on with: their numbers count as sent") {
    Bar bar;
    Plain(bar.file).exec("UPDATE tapline_journal SET acked_through = 66");
    CHECK(bar.opened->maintain_file());
    bar.opened.reset();
    CHECK(refusal_text_of([&] { static_cast<void>(Journal::open(bar.file)); }) == "damaged");
}

TEST_CASE("a copy is written although the -shm of its journal comes and goes") {
    const TempDir dir;
    const auto live = dir / "local_journal.db";
    journal::OpenOptions options;
    options.create = true;
    options.shown_as = live;
    journal::Database copy(dir / "copy.db", options);
    std::ofstream(live.string() + "-shm").close();
    journal::Transaction(copy).commit();
    std::filesystem::remove(live.string() + "-shm");

    CHECK_NOTHROW(journal::Transaction(copy).commit());
}
