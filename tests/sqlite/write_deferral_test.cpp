// Our commits beside programs that read before they write, and who is named when nobody can write.
#include "agent/journal/file/write_deferral.hpp"

#include <csignal>
#include <fstream>
#include <thread>

#include <sys/wait.h>
#include <unistd.h>

#include <catch2/catch.hpp>
#include <fmt/format.h>
#include <sqlite3.h>

#include "agent/journal/file/lock_holder.hpp"
#include "agent/journal/journal.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "common/error.hpp"
#include "tests/sqlite/files.hpp"
#include "tests/sqlite/test_boot.hpp"

namespace fs = std::filesystem;
using namespace std::chrono_literals;
using namespace tapline;        // NOLINT(google-build-using-namespace): test file
using namespace tapline::test;  // NOLINT(google-build-using-namespace): test file
using journal::WriteDeferral;

namespace {

/// Another process that has run `sql` on the journal and does nothing more.
class Neighbour {
  public:
    Neighbour(const fs::path& file, const std::string& sql, bool copies_file = false) {
        int ready[2];
        REQUIRE(::pipe(ready) == 0);
        child_ = ::fork();
        if (child_ == 0) {
            Plain connection(file);
            for (const auto& row : connection.rows("SELECT 1")) {
                static_cast<void>(row);
            }
            connection.exec(sql);
            if (copies_file) {
                std::ifstream(file).close();  // drops every lock of this process on the file
            }
            if (::write(ready[1], "x", 1) != 1) {
                ::_exit(1);
            }
            for (;;) {
                ::pause();
            }
        }
        char byte = 0;
        ::close(ready[1]);
        REQUIRE(::read(ready[0], &byte, 1) == 1);
        ::close(ready[0]);
    }

    ~Neighbour() { end(); }

    Neighbour(const Neighbour&) = delete;
    Neighbour& operator=(const Neighbour&) = delete;

    void end() {
        if (child_ > 0) {
            ::kill(child_, SIGKILL);
            ::waitpid(child_, nullptr, 0);
            child_ = -1;
        }
    }

    [[nodiscard]] std::int64_t pid() const { return child_; }

  private:
    pid_t child_ = -1;
};

constexpr const char* begin_reading = "BEGIN; SELECT count(*) FROM pours";
constexpr const char* begin_writing = "BEGIN IMMEDIATE; UPDATE pours SET attempts = 0";

/// Adopted, with pours 1 to 5.
fs::path journal_in(const TempDir& dir) {
    auto file = dir / "local_journal.db";
    make_journal(file, "gen8", 5);
    journal::adopt(file);
    return file;
}

journal::OpenOptions without_patience() {
    journal::OpenOptions options;
    options.busy_timeout = 0ms;
    return options;
}

std::string refusal_of(const std::function<void()>& job) {
    try {
        job();
    } catch (const Error& error) {
        return error.code() + ": " + error.what();
    }
    return "";
}

}  // namespace

TEST_CASE("A write waits for readers, but only once for a long-lived one") {
    WriteDeferral deferral;
    const WriteDeferral::Time start{1h};
    using Decision = WriteDeferral::Decision;
    CHECK(deferral.decide(0, start) == Decision::proceed);
    CHECK(deferral.decide(1, start) == Decision::wait);
    CHECK(deferral.decide(1, start + WriteDeferral::max_wait - 1ms) == Decision::wait);
    CHECK(deferral.decide(0, start + 9s) == Decision::proceed);
    CHECK(deferral.decide(1, start + 11s) == Decision::wait);
    CHECK(deferral.decide(1, start + 21s) == Decision::give_up);
    CHECK(deferral.decide(1, start + 22s) == Decision::proceed);
    CHECK(deferral.decide(0, start + 23s) == Decision::proceed);
    CHECK(deferral.decide(1, start + 24s) == Decision::wait);
}

TEST_CASE("A long-lived reader does not disable the wait for later readers") {
    WriteDeferral deferral;
    const WriteDeferral::Time start{1h};
    using Decision = WriteDeferral::Decision;
    CHECK(deferral.decide(0b01, start) == Decision::wait);
    CHECK(deferral.decide(0b01, start + 10s) == Decision::give_up);
    CHECK(deferral.decide(0b11, start + 30s) == Decision::wait);
    CHECK(deferral.decide(0b01, start + 31s) == Decision::proceed);
}

TEST_CASE("The agent commits nothing during another program's read transaction") {
    const TempDir dir;
    const auto file = journal_in(dir);
    const auto opened = journal::Journal::open(file);
    const auto batch = opened->next_batch(0, {}, {});
    REQUIRE(batch);
    journal::AckRecord ack;
    ack.first_seq = 1;
    ack.acked_through = batch->last_seq;
    ack.hash = batch->hash;
    Neighbour reader(file, begin_reading);
    CHECK(journal::reader_of(file) == reader.pid());
    for (const auto& write : std::vector<std::function<void()>>{
             [&] { opened->record_ack(ack); },
             [&] { static_cast<void>(opened->mark_held(5, 100)); },
             [&] { opened->note_prunable(1); },
             [&] { static_cast<void>(opened->checkpoint()); },
             [&] { note_boot(*opened, "1"); },
         }) {
        CHECK(refusal_of(write).starts_with("reader: "));
    }
    CHECK(opened->identity().acked_through == 0);
    reader.end();
    CHECK_FALSE(journal::reader_of(file));
    opened->record_ack(ack);
    CHECK(opened->identity().acked_through == 5);
}

TEST_CASE("An abandoned write does not shorten the wait for the next reader") {
    const TempDir dir;
    const auto file = journal_in(dir);
    const auto opened = journal::Journal::open(file);
    Neighbour first(file, begin_reading);
    opened->try_pour();
    first.end();
    CHECK_FALSE(opened->writer());
    std::this_thread::sleep_for(WriteDeferral::max_wait);
    const Neighbour second(file, begin_reading);
    CHECK(refusal_of([&] { opened->note_prunable(1); }).starts_with("reader: "));
}

TEST_CASE("A journal opens beside a tap that has copied it while it had it open") {
    const TempDir dir;
    const auto file = journal_in(dir);
    const Neighbour tap(file, "UPDATE pours SET attempts = 1", true);
    CHECK(journal::Journal::open(file)->max_seq() == 5);
}

TEST_CASE("The holder of the write lock is detected and reported") {
    const TempDir dir;
    const auto file = journal_in(dir);
    const auto opened = journal::Journal::open(file);
    CHECK_FALSE(opened->writer());
    Neighbour writer(file, begin_writing);
    CHECK(opened->writer() == writer.pid());
    journal::Database other(file, without_patience());
    const auto said = refusal_of([&] { const journal::Transaction transaction(other); });
    CHECK(said.find(fmt::format("process {} ", writer.pid())) != std::string::npos);
    CHECK(said.find("is writing") != std::string::npos);
    writer.end();
    CHECK_FALSE(opened->writer());
}

TEST_CASE("Opening an exclusively locked journal reports the lock holder") {
    const TempDir dir;
    const auto file = journal_in(dir);
    Neighbour alone(
        file,
        "PRAGMA locking_mode=EXCLUSIVE; BEGIN IMMEDIATE; UPDATE pours SET attempts = 1; COMMIT"
    );
    const auto said = refusal_of([&] {
        journal::Database other(file, without_patience());
        static_cast<void>(other.integer("SELECT count(*) FROM pours"));
    });
    CHECK(said.find(fmt::format("process {} ", alone.pid())) != std::string::npos);
}
