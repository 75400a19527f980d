// The watch on real files. The ticks that would hide a lost hint are a day apart.
#include "agent/sync/watch.hpp"

#include <array>
#include <filesystem>
#include <string>

#include <unistd.h>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <catch2/catch.hpp>
#include <sqlite3.h>

#include "agent/journal/schema/adoption/adopt.hpp"
#include "agent/sync/poll_schedule.hpp"
#include "tests/sqlite/files.hpp"

namespace tapline::test {

namespace {

using namespace std::chrono_literals;
namespace fs = std::filesystem;

constexpr const char* insert_pour =
    "INSERT INTO pours (client_tx_id, card_uid, tap_id, volume_ml, price_cents, status) "
    "VALUES (hex(randomblob(16)), '04A2', 1, 250, 300, 'new')";

/// One thread plays both executors, so that the watch runs only inside run_until().
struct Watched {
    explicit Watched(std::chrono::milliseconds tick) : watch(io.get_executor(), tick, 24h) {
        fs::create_directory(directory / "tap");
        fs::create_directory_symlink("tap", directory / "current");
        journal::adopt(file);
        sync::Watch::Handlers handlers;
        handlers.changed = [this] { ++changes; };
        handlers.swapped = [this] { swapped = true; };
        handlers.locked = [](const std::string&) {};
        watch.add(store, file, io.get_executor(), std::move(handlers));
        watch.on_tick([this] { ++ticks; });
        watch.start();
        REQUIRE(run_until([this] { return ticks > 0; }));
        open();
    }

    void open() {
        boost::asio::co_spawn(io, store.open(), [](const std::exception_ptr& failure) {
            REQUIRE(!failure);
        });
        REQUIRE(sees_change());
        io.poll();
    }

    template <typename Check>
    bool run_until(Check check) {
        const auto deadline = std::chrono::steady_clock::now() + 30s;
        while (!check() && std::chrono::steady_clock::now() < deadline) {
            io.run_one_until(deadline);
        }
        return check();
    }

    bool sees_change() {
        changes = 0;
        return run_until([this] { return changes > 0; });
    }

    bool falls_asleep() {
        for (int round = 0; round < 300; ++round) {
            if (io.run_for(100ms) == 0) {
                return true;
            }
        }
        return false;
    }

    TempDir directory;
    fs::path file = directory / "current/journal.db";
    boost::asio::io_context io{1};
    sync::Store store{io.get_executor(), [this] { return journal::Journal::open(file); }};
    sync::Watch watch;
    int changes = 0;
    int ticks = 0;
    bool swapped = false;
};

/// Commits a pour, and lets the watch run while the -wal is being synced.
void commit_slowly(Plain& tap, boost::asio::io_context& io) {
    struct SlowMethods : sqlite3_io_methods {
        boost::asio::io_context* io;
    };

    tap.exec("PRAGMA synchronous=FULL; SELECT count(*) FROM pours");
    sqlite3_file* wal = nullptr;
    sqlite3_file_control(
        tap.handle(), "main", SQLITE_FCNTL_JOURNAL_POINTER, static_cast<void*>(&wal)
    );
    const sqlite3_io_methods* const usual = wal->pMethods;
    SlowMethods slow{*usual, &io};
    slow.xSync = [](sqlite3_file* synced, int) {
        static_cast<const SlowMethods*>(synced->pMethods)->io->run_for(300ms);
        return SQLITE_OK;
    };
    wal->pMethods = &slow;
    const int code = tap.run(insert_pour);
    wal->pMethods = usual;
    REQUIRE(code == SQLITE_OK);
}

}  // namespace

TEST_CASE("Watch: a commit is awaited at least every 5 ms, but not for ever") {
    CHECK(sync::next_commit_poll(0ms, 0ms) == 300us);
    CHECK(sync::next_commit_poll(4ms, 4ms) == 2ms);
    CHECK(sync::next_commit_poll(29s, 29s) == 5ms);
    CHECK_FALSE(sync::next_commit_poll(30s, 30s));
    CHECK(sync::next_commit_poll(5h, 180ms) == 5ms);
}

TEST_CASE("Watch: a commit with a slow sync is noticed without a tick") {
    Watched watched(24h);
    Plain tap(watched.file);
    const int before = watched.changes;
    commit_slowly(tap, watched.io);
    CHECK(watched.changes == before);
    CHECK(watched.sees_change());
    CHECK(watched.falls_asleep());
}

TEST_CASE("Watch: a reopened journal's new -wal is watched without a tick") {
    Watched watched(24h);
    boost::asio::co_spawn(watched.io, watched.store.close(), [](const std::exception_ptr&) {});
    watched.io.poll();
    Plain(watched.file).exec(insert_pour);
    REQUIRE_FALSE(fs::exists(watched.file.string() + "-wal"));
    watched.open();
    Plain tap(watched.file);
    tap.exec(insert_pour);
    CHECK(watched.sees_change());
}

TEST_CASE("Watch: an idle watch notices that the path leads elsewhere") {
    Watched watched(10ms);
    const auto& directory = watched.directory;
    REQUIRE(watched.falls_asleep());
    SECTION("the journal is removed") {
        fs::remove(watched.file);
    }
    SECTION("its -shm is removed") {
        fs::remove(watched.file.string() + "-shm");
    }
    SECTION("its directory is renamed") {
        fs::rename(directory / "tap", directory / "old");
    }
    SECTION("a link in its path is replaced") {
        fs::create_directory(directory / "next");
        journal::adopt(directory / "next/journal.db");
        fs::create_directory_symlink("next", directory / "link");
        fs::rename(directory / "link", directory / "current");
    }
    CHECK(watched.run_until([&] { return watched.swapped; }));
}

TEST_CASE("Watch: a commit without a hint brings the fast tick back until hints work again") {
    Watched watched(10ms);
    Plain tap(watched.file);
    tap.exec(insert_pour);
    REQUIRE(watched.falls_asleep());
    tap.exec(insert_pour);
    for (const auto& descriptor : fs::directory_iterator("/proc/self/fd")) {
        if (fs::read_symlink(descriptor) != "anon_inode:inotify") {
            continue;
        }
        std::array<char, 4096> lost{};
        REQUIRE(::read(std::stoi(descriptor.path().filename()), lost.data(), lost.size()) > 0);
    }
    watched.watch.start();  // stands for the idle tick
    REQUIRE(watched.sees_change());
    watched.ticks = 0;
    CHECK(watched.run_until([&] { return watched.ticks > 5; }));
    tap.exec(insert_pour);
    CHECK(watched.falls_asleep());
}

}  // namespace tapline::test
