// Failures of the card that nobody meets at once: on the way out of another one, or with nothing to
// write.
#include "tests/support/syncer_bar.hpp"

using namespace std::chrono_literals;
using tapline::Error;
using tapline::ErrorKind;
using tapline::sync::SyncState;
using tapline::test::Bar;
using tapline::test::Fault;

namespace {

/// The first batch is acked; before that can be written down, central is away and the card fails.
void lose_both(Bar& bar, ErrorKind kind) {
    bar.start();
    bar.central.faults = {Fault::none};
    bar.central.always = Fault::drop;
    bar.file.write_failure.emplace(kind, "failing", "the card fails", "look at it");
    bar.pour(1'200);
    bar.run(5s);
}

}  // namespace

TEST_CASE("Syncer: an ack that the card doesn't take while central is away doesn't end the agent") {
    for (const auto kind : {ErrorKind::storage, ErrorKind::storage_busy}) {
        Bar bar;
        lose_both(bar, kind);
        REQUIRE_FALSE(bar.ended);
        CHECK(bar.file.identity.acked_through == 0);
        bar.file.write_failure.reset();
        bar.central.always = Fault::none;
        bar.run(120s, 50ms);
        CHECK(bar.state() == SyncState::idle);
        CHECK(bar.file.identity.acked_through == 1'200);
        CHECK(bar.all_stored_once());
    }
}

TEST_CASE("Syncer: once the card has taken an ack, its next fault is retried soon again") {
    Bar bar;
    bar.start();
    for (int fault = 1; fault <= 10; ++fault) {
        bar.file.write_failure.emplace(ErrorKind::storage, "failing", "the card fails", "look");
        bar.pour(1);
        for (int step = 0; step < 1'000 && bar.state() != SyncState::storage_error; ++step) {
            bar.run(10ms, 10ms);
        }
        REQUIRE(bar.state() == SyncState::storage_error);
        bar.file.write_failure.reset();
        bar.run(10s, 50ms);
        REQUIRE(bar.file.identity.acked_through == fault);
    }
}

TEST_CASE("Syncer: with nothing to write a card that the kernel stopped is noticed within a minute"
) {
    Bar bar;
    bar.start();
    bar.pour(10);
    bar.run(5s);
    REQUIRE(bar.state() == SyncState::idle);
    bar.file.read_only = true;
    bar.run(61s, 100ms);
    CHECK(bar.state() == SyncState::storage_error);
    CHECK_FALSE(bar.syncer.status().hint.empty());
    bar.pour(10);
    bar.run(5s);
    CHECK(bar.all_stored_once());
    bar.file.read_only = false;
    bar.run(61s, 100ms);
    CHECK(bar.state() == SyncState::idle);
}

TEST_CASE("Syncer: a cursor that doesn't fit on a full disk is written once there is room") {
    Bar bar;
    bar.start();
    bar.pour(10);
    bar.run(5s);
    REQUIRE(bar.file.identity.acked_through == 10);
    // As a card that was restored from a copy of the morning.
    bar.file.identity.acked_through = 0;
    bar.file.write_failure.emplace(ErrorKind::storage_full, "disk_full", "it is full", "make room");
    bar.syncer.swapped();
    bar.run(60s, 50ms);
    CHECK(bar.state() == SyncState::storage_error);
    CHECK(bar.file.identity.acked_through == 0);
    bar.file.write_failure.reset();
    bar.run(60s, 50ms);
    CHECK(bar.state() == SyncState::idle);
    CHECK(bar.file.identity.acked_through == 10);
    CHECK(bar.all_stored_once());
}

TEST_CASE("Syncer: a sandbox that shuts it out is a reason to start anew once the journal was there"
) {
    Bar bar;
    const int& asked = bar.maintenance.restarts;
    const Error shut_out(ErrorKind::storage, "shut_out", "not in this sandbox", "");
    SECTION("from the start on: another start may find the same, so not at once") {
        bar.file.open_failure = shut_out;
        bar.start();
        bar.run(60s, 100ms);
        CHECK(asked == 0);
        CHECK(bar.state() == SyncState::storage_error);
        bar.run(5min, 1s);
        CHECK(asked > 0);
    }
    SECTION("it was open") {
        bar.start();
        bar.file.open_failure = shut_out;
        bar.syncer.swapped();
        bar.run(1s);
        CHECK(asked == 1);
    }
    SECTION("its directory was missing") {
        bar.file.open_failure = Error(ErrorKind::usage, "no_such_directory", "missing", "");
        bar.start();
        CHECK(asked == 0);
        bar.file.open_failure = shut_out;
        bar.run(6s);
        CHECK(asked == 1);
    }
}

TEST_CASE("Syncer: a copy that is put back is opened as soon as it is whole") {
    struct Copy : tapline::test::IdleMaintenance {
        using IdleMaintenance::IdleMaintenance;
        bool whole = false;

        bool is_missing() const override { return !whole; }

        bool is_whole_copy() const override { return whole; }
    };

    boost::asio::io_context elsewhere;
    Copy copy(elsewhere.get_executor());
    Bar bar(tapline::test::options(), &copy);
    bar.file.open_failure.emplace(ErrorKind::refused, "not_adopted", "no such journal", "");
    bar.start();
    bar.file.open_failure.reset();
    bar.run(1s);
    CHECK(bar.file.opens == 0);
    copy.whole = true;
    bar.run(250ms);
    CHECK(bar.file.opens == 1);
}

TEST_CASE("Syncer: without central, a journal that refuses writes is reopened every few seconds") {
    // The pause after a failed request is long, so the refused write has to end it.
    auto with = tapline::test::options();
    with.backoff.base = 1h;
    with.backoff.cap = 1h;
    Bar bar(with);
    bar.central.always = Fault::drop;
    bar.start();
    bar.run(120s, 100ms);
    bar.file.write_failure.emplace(ErrorKind::refused, "cannot_open", "it is read-only", "");
    bar.pour();
    bar.run(1s);
    CHECK(bar.file.opens == 2);

    // The pours of a file that is removed can be saved only while it is open.
    for (int step = 0; step < 600; ++step) {
        bar.run(100ms, 100ms);
        REQUIRE(bar.store.peek() != nullptr);
    }
    CHECK(bar.file.opens >= 10);
    CHECK(bar.file.opens <= 14);

    bar.file.write_failure.reset();
    bar.run(2s);
    CHECK(bar.file.count("held") == 1);
}
