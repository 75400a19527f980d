#include "tests/support/syncer_bar.hpp"

using namespace std::chrono_literals;
using tapline::sync::SyncState;
using tapline::test::Bar;
using tapline::test::Fault;
using tapline::test::options;
using tapline::test::problem;

TEST_CASE("Syncer: a pour is sent, acked and confirmed without time passing") {
    Bar bar;
    bar.start();
    bar.pour();
    CHECK(bar.all_stored_once());
    CHECK(bar.file.count("confirmed") == 1);
    CHECK(bar.state() == SyncState::idle);
    CHECK(bar.syncer.status().acked_through == 1);
}

TEST_CASE("Syncer: a backlog goes in full batches, one in flight, in order") {
    Bar bar;
    bar.file.pour_many(2'345);
    bar.start();
    CHECK(bar.all_stored_once());
    CHECK(bar.central.most_in_flight == 1);
    CHECK(bar.central.batches.size() == 5);
    CHECK(bar.file.count("confirmed") == 2'345);
    CHECK(bar.file.identity.acked_hash == bar.central.hash);
}

TEST_CASE("Syncer: the next batch is read while one is on the wire, whichever limit ended it") {
    const int rows = GENERATE(1'200, 5);
    Bar bar;
    bar.file.pour_many(rows);
    if (rows == 5) {
        for (auto& row : bar.file.rows) {  // two of them make a batch
            row.pour.columns.push_back({"words", tapline::Text{std::string(90'000, 'a')}});
        }
    }
    bar.central.always = Fault::late;
    bar.start();
    bar.run(500ms);
    CHECK(bar.central.batches.empty());
    CHECK(bar.file.reads == 2);
    bar.run(30s, 50ms);
    CHECK(bar.all_stored_once());
}

TEST_CASE("Syncer: a lost answer is asked for again with the same batch and nothing is stored twice"
) {
    Bar bar;
    bar.central.faults = {Fault::lose_answer, Fault::lose_answer, Fault::none};
    bar.central.quarantine = {2};
    bar.file.pour_many(3);
    bar.start();
    bar.run(5s);
    CHECK(bar.all_stored_once());
    CHECK(bar.file.count("confirmed") == 2);
    CHECK(bar.file.count("quarantined") == 1);
}

TEST_CASE("Syncer: a batch that waited for central carries the clock as it is when it goes") {
    Bar bar;
    bar.start();
    bar.central.always = Fault::drop;
    bar.central.hello_fault = Fault::drop;
    bar.pour(3);
    bar.run(60s, 50ms);
    bar.central.always = Fault::none;
    bar.central.hello_fault = Fault::none;
    const auto back = bar.clock.now_utc().time_since_epoch().count();
    bar.run(90s, 50ms);
    REQUIRE(bar.all_stored_once());
    REQUIRE_FALSE(bar.central.batches.empty());
    CHECK(bar.central.batches.back().clock.utc_ms >= back - 1'000);
}

TEST_CASE("Syncer: an operator's decision reaches an idle tap with the next hello, once") {
    Bar bar;
    bar.central.quarantine = {2};
    bar.file.pour_many(3);
    bar.start();
    bar.run(1s);
    REQUIRE(bar.file.count("quarantined") == 1);
    bar.central.released = {{1, 2, "settled"}};
    bar.run(130s, 50ms);
    CHECK(bar.file.count("quarantined") == 0);
    CHECK(bar.file.identity.released_through == 1);
    CHECK(bar.file.identity.acked_through == 3);
    CHECK(bar.central.hellos.back().released_through == 1);
    const auto writes = bar.file.writes;
    bar.run(130s, 50ms);
    CHECK(bar.file.writes == writes);
}

TEST_CASE("Syncer: every mixture of faults ends with every row stored once") {
    const auto fault = GENERATE(
        Fault::drop, Fault::lose_answer, Fault::duplicate, Fault::late, Fault::hang, Fault::not_json
    );
    Bar bar;
    bar.file.pour_many(1'700);
    bar.central.faults = {fault, Fault::none, fault, fault, Fault::none, Fault::drop, fault};
    bar.start();
    bar.run(90s, 50ms);
    CHECK(bar.all_stored_once());
    CHECK(bar.file.count("confirmed") == 1'700);
    CHECK(bar.state() == SyncState::idle);
}

TEST_CASE("Syncer: with central dead every new row is held within 2.25 s, later ones at once") {
    Bar bar;
    bar.central.always = Fault::hang;
    bar.central.hello_fault = Fault::hang;
    bar.pour();
    bar.start();
    bar.run(2'010ms);
    CHECK(bar.file.count("held") == 1);
    bar.pour();
    bar.run(210ms);
    CHECK(bar.file.count("held") == 2);
    bar.run(20s);
    REQUIRE(bar.state() == SyncState::away);
    bar.pour();
    bar.run(210ms);
    CHECK(bar.file.count("held") == 3);
}

TEST_CASE("Syncer: a large backlog is held in bounded bites while central is silent") {
    Bar bar;
    bar.central.always = Fault::hang;
    bar.file.pour_many(1'999);
    bar.start();
    bar.run(2'500ms);
    CHECK(bar.file.count("held") == 1'999);
    CHECK(bar.file.longest_mark == 500);
}

TEST_CASE("Syncer: tap_gate ack leaves rows new until they are acked") {
    auto with = options();
    with.upkeep.custody.enabled = false;
    Bar bar(with);
    bar.central.always = Fault::drop;
    bar.file.pour();
    bar.start();
    bar.run(10s);
    CHECK(bar.file.count("new") == 1);
}

TEST_CASE("Syncer: steady pours that are acked in time are never marked held") {
    Bar bar;
    bar.start();
    for (int i = 0; i < 100; ++i) {
        bar.pour();
        bar.run(100ms);
    }
    bar.run(3s);
    CHECK(bar.file.mark_calls == 0);
    CHECK(bar.file.count("confirmed") == 100);
}

TEST_CASE("Syncer: a hold stops sending, keeps the tap going and ends by itself") {
    Bar bar;
    bar.central.directives.hold = true;
    bar.central.directives.hold_reason = "maintenance";
    bar.central.directives.heartbeat_s = 5;
    bar.start();
    bar.pour();
    bar.run(300ms);
    CHECK(bar.state() == SyncState::held);
    CHECK(bar.central.batches.empty());
    CHECK(bar.file.count("held") == 1);
    bar.central.directives.hold = false;
    bar.run(6s);
    CHECK(bar.file.count("confirmed") == 1);
}

TEST_CASE("Syncer: 503 waits at least as long as Retry-After says") {
    Bar bar;
    bar.central.refusal = problem(503, "overloaded", "retry");
    bar.central.refusal.retry_after = 3s;
    bar.central.faults = {Fault::refuse};
    bar.start();
    bar.pour();
    bar.run(2'900ms);
    CHECK(bar.central.batches.empty());
    bar.run(2s);
    CHECK(bar.all_stored_once());
    CHECK(bar.central.hellos.size() == 1);
}

TEST_CASE("Syncer: hellos go on while batches get 503") {
    Bar bar;
    bar.central.directives.heartbeat_s = 5;
    bar.central.refusal = problem(503, "unknown_schema", "retry");
    bar.central.faults.assign(1'000, Fault::refuse);
    bar.start();
    bar.pour();
    bar.run(2min, 1s);
    CHECK(bar.central.batches.empty());
    CHECK(bar.central.hellos.size() > 2);
}

TEST_CASE("Syncer: 413 halves the batch until it fits") {
    Bar bar;
    bar.central.largest_batch = 60;
    bar.file.pour_many(500);
    bar.start();
    bar.run(5s);
    CHECK(bar.all_stored_once());
    for (const auto& batch : bar.central.batches) {
        CHECK(batch.rows.size() <= 60);
    }
}

TEST_CASE("Syncer: a row that even alone is refused stops with a message and doesn't spin") {
    Bar bar;
    bar.central.largest_batch = 0;
    bar.start();
    bar.pour();
    bar.run(5s);
    CHECK(bar.state() == SyncState::waiting);
    CHECK(bar.central.hellos.size() == 1);
}

TEST_CASE("Syncer: a restored centre gets its rows again") {
    Bar bar;
    bar.start();
    bar.pour(10);
    REQUIRE(bar.central.cursor == 10);
    tapline::test::MemoryJournal file(bar.file);
    bar.central.cursor = 4;
    bar.central.hash = *file.hash_at(4);
    for (tapline::Seq seq = 5; seq <= 10; ++seq) {
        bar.central.stored.erase(seq);
    }
    bar.pour();
    bar.run(2s);
    CHECK(bar.all_stored_once());
    CHECK(bar.file.identity.acked_through == 11);
}

TEST_CASE("Syncer: a cursor that is far ahead is taken when the hash is the same") {
    Bar bar;
    bar.file.pour_many(3'000);
    tapline::test::MemoryJournal file(bar.file);
    bar.central.cursor = 2'700;
    bar.central.hash = *file.hash_at(2'700);
    bar.start();
    CHECK(bar.central.batches.at(0).first_seq == 2'701);
    CHECK(bar.file.identity.acked_through == 3'000);
}

TEST_CASE("Syncer: what became of pours is heard although the answer was lost with the process") {
    Bar bar;
    bar.file.pour_many(10);
    tapline::test::MemoryJournal file(bar.file);
    bar.central.cursor = 7;
    bar.central.hash = *file.hash_at(7);
    bar.central.quarantine = {5};
    SECTION("at once") {}
    SECTION("when central doesn't know those pours any more, its cursor counts") {
        bar.central.refusal = problem(409, "gap", "resync");
        bar.central.faults = {Fault::refuse};
    }
    const bool known = bar.central.faults.empty();
    bar.start();
    bar.run(5s);
    CHECK(bar.central.stored.size() == 3);
    CHECK(bar.file.count("quarantined") == (known ? 1 : 0));
    CHECK(bar.central.batches.at(0).first_seq == (known ? 1 : 8));
}

TEST_CASE(
    "Syncer: another history is a fork: nothing is sent, the tap goes on, hello is said slowly"
) {
    Bar bar;
    bar.file.pour_many(3);
    SECTION("another hash") {
        bar.central.cursor = 2;
        bar.central.hash = tapline::sha256("another card");
    }
    SECTION("central knows more rows than the journal has") {
        bar.central.cursor = 9;
        bar.central.hash = tapline::sha256("rows that this card lost");
    }
    bar.start();
    bar.run(300ms);
    CHECK(bar.state() == SyncState::fork);
    CHECK(bar.central.batches.empty());
    CHECK(bar.file.count("held") == 3);
    bar.run(59s);
    CHECK(bar.central.hellos.size() == 1);
    bar.run(2s);
    CHECK(bar.central.hellos.size() == 2);
}

TEST_CASE("Syncer: what an operator has to decide is polled slowly and shown") {
    const auto [action, state] = GENERATE(table<std::string, SyncState>(
        {{"wait", SyncState::waiting}, {"upgrade", SyncState::upgrade}, {"fork", SyncState::fork}}
    ));
    Bar bar;
    bar.central.refusal = problem(403, "some_code", action);
    bar.central.grant_refusal = problem(409, "some_code", "wait");
    bar.central.hello_fault = Fault::refuse;
    bar.start();
    bar.pour();
    bar.run(1s);
    CHECK(bar.state() == state);
    CHECK(bar.syncer.status().last_error.find("some_code") != std::string::npos);
    bar.central.hello_fault = Fault::none;
    bar.run(61s, 100ms);
    CHECK(bar.state() == SyncState::idle);
    CHECK(bar.all_stored_once());
    CHECK(bar.syncer.status().last_error.empty());
}

TEST_CASE("Syncer: a journal that isn't adopted yet is waited for") {
    Bar bar;
    bar.file.open_failure.emplace(
        tapline::ErrorKind::refused, "not_adopted", "not adopted", "adopt it"
    );
    bar.start();
    bar.run(11s, 100ms);
    CHECK(bar.state() == SyncState::not_adopted);
    bar.file.open_failure.reset();
    bar.pour();
    bar.run(6s, 100ms);
    CHECK(bar.all_stored_once());
}

TEST_CASE("Syncer: a full disk doesn't stop the pours that can still be read") {
    Bar bar;
    bar.start();
    bar.file.write_failure.emplace(
        tapline::ErrorKind::storage_full, "disk_full", "disk full", "make room"
    );
    bar.pour(1'200);
    bar.run(5s);
    CHECK(bar.all_stored_once());
    CHECK(bar.file.identity.acked_through == 0);
    CHECK(bar.syncer.status().last_error == "disk full");
    bar.file.write_failure.reset();
    bar.run(61s, 100ms);
    CHECK(bar.file.identity.acked_through == 1'200);
    CHECK(bar.file.count("confirmed") == 1'200);
}

TEST_CASE("Syncer: a damaged file is closed, shown and tried again") {
    Bar bar;
    bar.start();
    bar.file.write_failure.emplace(
        tapline::ErrorKind::storage_corrupt, "corrupt", "malformed", "doctor"
    );
    bar.pour();
    bar.run(100ms);
    CHECK(bar.state() == SyncState::storage_error);
    bar.file.write_failure.reset();
    bar.run(10s);
    CHECK(bar.state() == SyncState::idle);
    CHECK(bar.all_stored_once());
    CHECK(bar.file.opens >= 2);
}

TEST_CASE("Syncer: a swapped file is opened anew once nobody touches it any more") {
    Bar bar;
    bar.start();
    bar.pour();
    bar.syncer.swapped();
    bar.run(400ms);
    CHECK(bar.file.opens == 1);
    bar.run(200ms);
    CHECK(bar.file.opens == 2);
    bar.pour();
    CHECK(bar.all_stored_once());
}

TEST_CASE("Syncer: five quiet seconds bring one checkpoint, and then nothing is written any more") {
    Bar bar;
    bar.start();
    bar.pour();
    bar.run(4'900ms);
    CHECK(bar.file.checkpoints == 0);
    bar.run(300ms);
    CHECK(bar.file.checkpoints == 1);
    const auto writes = bar.file.writes;
    bar.run(10min, 1s);
    CHECK(bar.file.checkpoints == 1);
    CHECK(bar.file.writes == writes);
}

TEST_CASE("Syncer: settled rows of long ago are looked at bit by bit, after each start once") {
    Bar bar;
    bar.file.heals_needed = 4;
    bar.start();
    bar.run(50ms);
    CHECK(bar.file.heal_calls == 0);
    bar.run(2s);
    CHECK(bar.file.heal_calls == 4);
    bar.run(1h, 1s);
    CHECK(bar.file.heal_calls == 4);
}

TEST_CASE("Syncer: a pour that a person sets to new is found though a new pour came with it") {
    Bar bar;
    bar.start();
    bar.run(2s);
    const auto before = bar.file.heal_calls;
    bar.pour();
    bar.run(20s);
    CHECK(bar.file.heal_calls == before);
    bar.run(20s);
    CHECK(bar.file.heal_calls == before + 1);
    bar.run(1h, 1s);
    CHECK(bar.file.heal_calls == before + 1);
}

TEST_CASE("Syncer: a WAL over 250 pages is brought back while the tap is busy") {
    Bar bar;
    bar.start();
    for (int i = 0; i < 100; ++i) {
        bar.pour();
        bar.run(20ms);
    }
    CHECK(bar.file.checkpoints >= 1);
    CHECK(bar.file.wal_pages < 400);
}

TEST_CASE("Syncer: a WAL that is never quite copied back, as the tap pours on, stays short") {
    Bar bar;
    bar.file.poured_meanwhile = 4;
    bar.start();
    std::int64_t longest = 0;
    for (int i = 0; i < 1'000; ++i) {
        bar.pour();
        bar.run(20ms);
        longest = std::max(longest, bar.file.wal_pages);
    }
    CHECK(longest < 400);
    bar.file.poured_meanwhile = 0;
    bar.run(11s);
    const auto checkpoints = bar.file.checkpoints;
    bar.run(10min, 1s);
    CHECK(bar.file.checkpoints == checkpoints);
}

TEST_CASE("Syncer: a backlog that takes minutes doesn't keep it from saying hello") {
    Bar bar;
    bar.central.directives.heartbeat_s = 60;
    bar.central.always = Fault::late;  // 1.5 s for each batch
    bar.file.pour_many(500 * 200);
    bar.start();
    bar.run(240s);
    CHECK(bar.file.identity.acked_through > 0);
    CHECK(bar.file.identity.acked_through < 100'000);
    CHECK(bar.central.hellos.size() >= 4);
}

TEST_CASE("Syncer: while idle it says hello once a heartbeat and only its four loops sleep") {
    Bar bar;
    bar.central.directives.heartbeat_s = 60;
    bar.start();
    bar.run(70s, 100ms);
    const auto hellos = bar.central.hellos.size();
    bar.run(10min, 1s);
    CHECK(bar.central.hellos.size() == hellos + 10);
    CHECK(bar.clock.sleepers() == 5);
}

TEST_CASE("Syncer: the boot and each step of the clock are noted at once") {
    Bar bar;
    bar.start();
    bar.pour(3);
    CHECK(bar.file.clock_notes == 1);
    bar.clock.step(200ms);
    bar.syncer.wake();
    bar.turn();
    CHECK(bar.file.clock_notes == 2);
    bar.pour();
    CHECK(bar.file.clock_notes == 2);
}

TEST_CASE("Syncer: a hello measures the clock, and a wrong one is reported until it is set") {
    Bar bar;
    bar.central.server_utc_ms = (bar.clock.now_utc() - 72h).time_since_epoch().count();
    bar.start();
    REQUIRE(bar.file.measurements.size() == 1);
    const auto ahead_ms = bar.syncer.status().clock_ahead_ms;
    CHECK(tapline::sync::wrong_clock_text(ahead_ms.value()) == "3 days ahead of central's");
    bar.clock.step(-72h);
    bar.syncer.wake();
    bar.turn();
    CHECK_FALSE(bar.syncer.status().clock_ahead_ms);
}

TEST_CASE("Syncer: stop finishes the batch on the wire, writes its marks and checkpoints") {
    Bar bar;
    bar.central.faults = {Fault::late};
    bar.start();
    bar.pour();
    bar.syncer.stop();
    bar.run(2s);
    CHECK(bar.ended);
    CHECK(bar.file.count("confirmed") == 1);
    CHECK(bar.file.checkpoints == 1);
}

TEST_CASE("Syncer: what to install is central's word, and what the technician is told") {
    Bar bar;
    bar.central.refusal = problem(426, "journal_too_old", "upgrade");
    bar.central.refusal.detail =
        "the journal is at j0001: install tapline-agent 0.2.0 or later here";
    bar.central.hello_fault = Fault::refuse;
    bar.start();
    CHECK(bar.state() == SyncState::upgrade);
    CHECK(bar.syncer.status().last_error.find("426 journal_too_old") != std::string::npos);
    CHECK(bar.syncer.status().hint == bar.central.refusal.detail);
}
