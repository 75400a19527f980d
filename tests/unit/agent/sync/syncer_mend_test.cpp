// What the syncer does about a damaged journal: it stops sending, has it mended, goes on in a new
// epoch.
#include <catch2/catch.hpp>

#include "tests/support/syncer_bar.hpp"

using namespace tapline;
using namespace tapline::test;

namespace {

Error damage() {
    return Error(ErrorKind::storage_corrupt, "damaged", "journal.db: malformed", "salvage it");
}

/// What the mending of a test does, and how often it was asked.
struct Mender : IdleMaintenance {
    using IdleMaintenance::IdleMaintenance;

    int mended = 0;
    int checked = 0;
    std::string finding;
    std::function<void()> work;

    std::string salvage() override {
        ++mended;
        work();
        return "salvaged";
    }

    std::string find_damage() override {
        ++checked;
        return finding;
    }
};

wire::EpochGrant grant() {
    wire::EpochGrant made;
    made.epoch = 2;
    return made;
}

}  // namespace

TEST_CASE("a journal that turns out damaged is mended and goes on in an epoch of its own") {
    boost::asio::io_context io;
    Mender mender(io.get_executor());
    Bar bar(options(), &mender);
    mender.work = [&] {
        bar.file.read_failure.reset();
        bar.file.identity.salvaged = true;
    };
    bar.central.grant = grant();
    bar.start();
    bar.pour(3);
    bar.run(100ms);
    REQUIRE(bar.all_stored_once());
    bar.file.read_failure = damage();
    bar.pour(2);
    bar.run(100ms);
    CHECK(bar.state() == SyncState::damaged);
    CHECK_FALSE(bar.all_stored_once());
    const auto before = bar.file.opens;
    io.run();
    bar.run(1s);
    CHECK(mender.mended == 1);
    CHECK(bar.file.opens == before + 1);
    REQUIRE(bar.central.epoch_requests.size() == 1);
    CHECK(bar.central.epoch_requests.front().reason == "salvage");
    CHECK(bar.file.identity.epoch == 2);
    CHECK(bar.state() == SyncState::idle);
}

TEST_CASE("what can't be mended is tried again in an hour, and no pour is sent meanwhile") {
    boost::asio::io_context io;
    Mender mender(io.get_executor());
    Bar bar(options(), &mender);
    const bool full = GENERATE(false, true);  // a card may have room in a minute
    const auto kind = full ? ErrorKind::storage_full : ErrorKind::storage;
    mender.work = [kind] { throw Error(kind, "failed", "no room", "make some"); };
    bar.file.read_failure = damage();
    bar.file.pour_many(2);
    bar.start();
    for (int minute = 0; minute < 70; ++minute) {
        io.restart();
        io.run();
        bar.run(60s, 100ms);
        // Each opening in between meets the damage again, and has other words for it.
        CHECK(bar.syncer.status().hint == "make some");
    }
    io.restart();
    io.run();
    bar.run(1s, 100ms);
    CHECK(mender.mended >= (full ? 35 : 2));
    CHECK(mender.mended <= (full ? 70 : 2));
    CHECK(bar.state() == SyncState::damaged);
    CHECK(bar.central.stored.empty());
}

TEST_CASE("after an unclean stop the check runs beside sending") {
    boost::asio::io_context io;
    Mender mender(io.get_executor());
    Bar bar(options(), &mender);
    mender.work = [&] { bar.file.identity.salvaged = true; };
    bar.central.grant = grant();
    bar.file.pour_many(3);
    SECTION("after a clean stop later, and once a day") {
        bar.start();
        bar.run(9min, 10s);
        io.run();
        CHECK(mender.checked == 0);
        for (int hour = 0; hour < 26; ++hour) {
            bar.run(1h, 30s);
            io.restart();
            io.run();
        }
        CHECK(mender.checked == 2);
        CHECK(mender.mended == 0);
    }
    SECTION("no finding") {
        bar.file.needs_check = true;
        bar.start();
        bar.run(100ms);
        CHECK(bar.all_stored_once());
        io.run();
        bar.run(100ms);
        CHECK(mender.checked == 1);
        CHECK(mender.mended == 0);
    }
    SECTION("a finding") {
        bar.file.needs_check = true;
        mender.finding = "row 7 missing from index";
        bar.start();
        bar.run(100ms);
        CHECK(bar.all_stored_once());
        io.run();
        bar.file.needs_check = false;
        bar.run(100ms);
        CHECK(bar.state() == SyncState::damaged);
        io.restart();
        io.run();
        bar.run(1s);
        CHECK(mender.mended == 1);
        CHECK(bar.file.identity.epoch == 2);
    }
}

TEST_CASE("a statement that fails all at once has the file looked at, once an hour") {
    boost::asio::io_context io;
    Mender mender(io.get_executor());
    Bar bar(options(), &mender);
    mender.work = [&] { bar.file.read_failure.reset(); };
    const auto hours = [&](int count) {
        for (int minute = 0; minute < 60 * count; ++minute) {
            io.restart();
            io.run();
            bar.run(60s, 1s);
        }
    };
    bar.file.pour_many(2);
    bar.file.read_failure =
        Error(ErrorKind::storage, "sqlite", "journal.db: no such column: OLD.sep", "check it");
    bar.start();
    hours(3);
    CHECK(mender.checked == 3);
    CHECK(mender.mended == 0);
    CHECK(bar.state() == SyncState::storage_error);
    mender.finding = "the text of trigger tapline_pour_stays has flipped bits (1)";
    hours(1);
    CHECK(mender.mended == 1);
    CHECK(bar.all_stored_once());
}
