// What a journal keeps about the clock and about charges, and what its batches then carry.
#include <memory>
#include <string>
#include <vector>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "agent/journal/check.hpp"
#include "agent/journal/export.hpp"
#include "agent/journal/journal.hpp"
#include "agent/journal/pours/clock_notes.hpp"
#include "agent/journal/pours/clock_tracker.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "agent/journal/schema/schema.hpp"
#include "agent/salvage/salvage.hpp"
#include "tests/sqlite/damage.hpp"
#include "tests/sqlite/files.hpp"
#include "tests/sqlite/test_boot.hpp"

namespace tapline::test {

namespace {

constexpr std::int64_t one_hour_ms = 3'600'000;
using SeqRanges = std::vector<wire::SeqRange>;
using ClockSteps = std::vector<wire::ClockStep>;

struct EvidenceFixture {
    TempDir dir;
    std::filesystem::path file = dir / "local_journal.db";
    TestBoot boot{id_of(900'000)};
    std::unique_ptr<journal::Journal> agent;
    int pours = 0;
    int boots = 0;

    EvidenceFixture() {
        make_journal(file, "gen8", 0);
        journal::adopt(file);
        start();
    }

    void start() {
        agent.reset();
        agent = journal::Journal::open(file);
        agent->watch_clock(boot.source());
        agent->note_clock();
    }

    void reboot() {
        agent.reset();
        boot = TestBoot{id_of(900'000 + ++boots)};
    }

    void pour_at(std::int64_t utc_ms, int count = 1) {
        const auto insert = fmt::format(
            "INSERT INTO pours (client_tx_id, volume_ml, recorded_at) VALUES (?1, ?2, '{}')",
            format_utc(UtcTime(std::chrono::milliseconds(utc_ms)))
        );
        Plain tap(file);
        tap.exec("PRAGMA synchronous=OFF; BEGIN");
        for (int i = 0; i < count; ++i) {
            REQUIRE(tap.insert(insert, id_of(++pours), 250) == 0);
        }
        tap.exec("COMMIT");
    }

    void pour(int count = 1) {
        boot.pass_ms(10'000);
        pour_at(boot.now.utc_ms, count);
    }

    /// Returns whether the agent writes for it.
    [[nodiscard]] bool measure(std::int64_t offset_ms, std::int64_t error_ms) const {
        const auto origin_ms = boot.now.origin_ms() + offset_ms;
        return agent->add_clock_measurement({origin_ms, error_ms, boot.now.mono_ms}) &&
               agent->note_clock();
    }

    [[nodiscard]] wire::Batch batch(Seq after = 0) const {
        return agent->next_batch(after, agent->hash_at(after).value(), {}).value();
    }

    [[nodiscard]] wire::Boot first_boot() const { return batch().boots.at(0); }

    [[nodiscard]] SeqRanges unseen() const { return first_boot().observed.value().unseen; }

    /// Every row gets `evidence`, unless it is empty.
    void ack(const std::string& evidence) const {
        const auto sent = batch(agent->identity().acked_through);
        journal::AckRecord record{sent.first_seq, sent.last_seq, sent.hash, {}, {}, sent.last_seq};
        for (Seq seq = sent.first_seq; !evidence.empty() && seq <= sent.last_seq; ++seq) {
            record.evidence.push_back({seq, evidence});
        }
        agent->record_ack(record);
    }
};

}  // namespace

TEST_CASE_METHOD(EvidenceFixture, "Evidence: the best exchange survives a step and a power-off") {
    const auto measured_ms = boot.now.utc_ms;
    CHECK(measure(one_hour_ms + 300, 400));
    CHECK_FALSE(measure(one_hour_ms, 5));
    CHECK_FALSE(measure(one_hour_ms + 3'000, 3'500));
    pour();
    agent->mark_held(1, 500);
    boot.now.utc_ms += 60'000;
    CHECK(agent->note_clock());
    reboot();
    start();
    CHECK(first_boot().steps == ClockSteps{{1, 60'000}});
    CHECK(
        first_boot().exchange == wire::ClockExchange{one_hour_ms - 60'000, 5, measured_ms + 60'000}
    );
}

TEST_CASE_METHOD(EvidenceFixture, "Evidence: an offline boot comes with a measured one") {
    boot.synchronized = true;
    CHECK(measure(one_hour_ms, 5));
    reboot();
    start();
    pour();
    CHECK(batch().boots.size() == 1);
    boot.synchronized = true;
    CHECK(first_boot().exchange.value().offset_ms == one_hour_ms);
    CHECK(batch().boots.at(1).boot_id == boot.id);
}

TEST_CASE_METHOD(EvidenceFixture, "Evidence: an idle day of hellos stores one measurement") {
    int writes = 0;
    for (int minute = 0; minute < 24 * 60; ++minute) {
        writes += measure(minute, 4 + minute % 7) ? 1 : 0;
        boot.pass_ms(60'000);
    }
    CHECK(writes == 1);
}

TEST_CASE_METHOD(EvidenceFixture, "Evidence: contradicting exchanges widen only earlier rows") {
    CHECK(measure(0, 5));
    pour();
    CHECK(measure(30'000, 50));
    pour();
    start();
    CHECK(first_boot().exchange.value().error_ms == 30'055);
    CHECK(batch(1).boots.at(0).exchange.value().error_ms == 50);
    CHECK(batch(1).boots.at(0).exchange.value().offset_ms == 30'000);
}

TEST_CASE_METHOD(EvidenceFixture, "Evidence: a row between two boots' agents isn't observed") {
    pour(2);
    SECTION("noted with an ack") {
        ack("");
    }
    SECTION("noted with a mark") {
        agent->mark_held(2, 500);
    }
    SECTION("noted before a checkpoint") {
        agent->checkpoint();
    }
    const auto until_ms = boot.now.utc_ms;
    reboot();
    pour();
    start();
    const auto sent = batch().boots;
    REQUIRE(sent.size() == 2);
    CHECK(sent[0].observed.value().through_seq == 2);
    CHECK(sent[0].observed.value().until_ms == until_ms);
    CHECK(sent[1].first_seq == 4);
    CHECK(sent[1].observed.value().from_ms == boot.now.utc_ms);
    pour();
    CHECK(batch(3).boots.size() == 1);
}

TEST_CASE_METHOD(EvidenceFixture, "Evidence: a restart checks the rows written without an agent") {
    agent.reset();
    pour();
    SeqRanges expected;
    SECTION("the clock ran on") {
        pour();
    }
    SECTION("the clock was set, and set back") {
        pour_at(boot.now.utc_ms + one_hour_ms);
        pour();
        expected = {{2, 2}};
    }
    SECTION("the clock was set") {
        boot.now.utc_ms += one_hour_ms;
        pour();
        expected = {{1, 2}};
    }
    start();
    CHECK(first_boot().observed.value().through_seq == pours);
    CHECK(unseen() == expected);
}

TEST_CASE_METHOD(EvidenceFixture, "Evidence: rows around a step that is noticed late") {
    const std::int64_t delta_ms = one_hour_ms * GENERATE(1, -1);
    pour();
    const auto before_step_ms = boot.now.utc_ms;
    boot.now.utc_ms += delta_ms;
    SeqRanges expected;
    SECTION("are placed by their times") {
        pour(2);
    }
    SECTION("are unseen if their commit straddles it") {
        agent->note_clock();
        pour_at(before_step_ms);
        pour();
        expected = {{2, 2}};
    }
    SECTION("are unseen beyond the limit") {
        pour(journal::max_rows_verified);
        expected = {{pours, pours}};
    }
    CHECK(first_boot().steps == ClockSteps{{1, delta_ms}});
    CHECK(unseen() == expected);
}

TEST_CASE_METHOD(EvidenceFixture, "Evidence: a row that fits both sides of a step is unseen") {
    pour();
    boot.now.utc_ms -= 5'000;
    boot.pass_ms(10'000);
    CHECK(unseen() == SeqRanges{{1, 1}});
}

TEST_CASE_METHOD(EvidenceFixture, "Evidence: steps, unseen ranges and boots are limited") {
    for (int step = 0; step < 40; ++step) {
        pour();
        boot.now.utc_ms += one_hour_ms;
        agent->note_clock();
    }
    CHECK(first_boot().steps.size() == journal::max_clock_steps);
    CHECK(first_boot().steps.front() == wire::ClockStep{9, 9 * one_hour_ms});
    CHECK(unseen() == SeqRanges{{2, 9}});
    for (int range = 0; range < 40; ++range) {
        pour_at(0);
        pour();
    }
    CHECK(unseen().size() == wire::max_unseen_ranges);
    CHECK(unseen().front().first == 2);
    for (int empty_boot = 0; empty_boot < 70; ++empty_boot) {
        note_boot(*agent, std::to_string(empty_boot));
    }
    CHECK(Plain(file).rows("SELECT 1 FROM _tapline_boot").size() == journal::max_boots_kept);
    CHECK(first_boot().boot_id == boot.id);
}

TEST_CASE_METHOD(EvidenceFixture, "Evidence: notes of an older agent are understood") {
    CHECK(measure(one_hour_ms, 5));
    pour();
    ack("");
    agent.reset();
    SECTION("a step in our boot") {
        Plain(file).exec("UPDATE tapline_clock SET steps = '[[1,3600000]]'");
        boot.now.utc_ms += one_hour_ms;
        start();
        CHECK(first_boot().steps == ClockSteps{{1, one_hour_ms}});
        CHECK(first_boot().exchange.value().offset_ms == 0);
    }
    SECTION("a journal without the evidence tables") {
        Plain(file).exec("DROP TABLE _tapline_boot; DROP TABLE _tapline_pour");
        const wire::Boot expected{boot.id, 1, false, {}};
        reboot();
        start();
        CHECK(first_boot() == expected);
    }
}

TEST_CASE_METHOD(EvidenceFixture, "Evidence: a boot that returns doesn't claim another's rows") {
    const auto first = boot;
    pour();
    ack("");
    reboot();
    start();
    pour();
    agent.reset();
    boot = first;
    start();
    pour();
    const auto sent = batch().boots;
    REQUIRE(sent.size() == 3);
    CHECK(sent[0].observed.value().through_seq == 1);
    CHECK(sent[1].observed.value().through_seq == 1);
    CHECK(sent[2].boot_id == first.id);
}

TEST_CASE_METHOD(EvidenceFixture, "Evidence: charges and the acked position outlive a rewind") {
    const std::string bytes("\0\xff paid", 7);
    pour(2);
    const auto hash = batch().hash;
    ack(bytes);
    CHECK(batch().hash == hash);
    pour();
    ack("");
    pour();
    SECTION("of the cursor") {
        agent->move_cursor(0, {});
    }
    SECTION("into a new epoch") {
        agent->start_epoch({2, 0, {}, 0});
    }
    CHECK(batch().acked_before == 3);
    start();
    CHECK(agent->identity().acked_before == 3);
    CHECK(batch().evidence == std::vector<wire::ChargeEvidence>{{1, bytes}, {2, bytes}});
    ack("newer");
    CHECK(batch().evidence.at(0).bytes == "newer");
}

TEST_CASE_METHOD(EvidenceFixture, "A quarantined pour that settles when resent is confirmed") {
    pour(600);
    journal::AckRecord record{1, 600, agent->hash_at(600).value(), {1, 2, 3, 600}, {}, 0};
    agent->record_ack(record);
    const auto hash = agent->hash_at(1).value();
    SECTION("after a rewind") {
        agent->move_cursor(1, hash);
    }
    SECTION("in a new epoch") {
        agent->start_epoch({2, 1, hash, 0});
    }
    record.quarantined = {3};
    agent->record_ack(record);
    CHECK(
        Plain(file).one("SELECT group_concat(seq) FROM pours WHERE status <> 'confirmed'") == "1,3"
    );
}

TEST_CASE_METHOD(EvidenceFixture, "Evidence: it counts towards a batch's size and is pruned") {
    pour(500);
    ack(std::string(wire::max_evidence_bytes, 'x'));
    const auto resent = batch();
    CHECK(resent.evidence.size() == resent.rows.size());
    CHECK(wire::encode(resent).size() <= wire::max_batch_bytes);
    CHECK_FALSE(resent.truncated);
    CHECK(agent->prune({.rows = 300, .at_least = 1}).rows == 300);
    CHECK(Plain(file).one("SELECT min(seq) FROM _tapline_pour") == "301");
}

TEST_CASE_METHOD(EvidenceFixture, "Evidence: an export has it, also after a migration or salvage") {
    CHECK(measure(one_hour_ms, 5));
    pour(3);
    ack("paid");
    const auto before = batch();
    agent.reset();
    SECTION("unchanged") {}
    SECTION("downgraded and adopted again") {
        {
            journal::Database database(file);
            journal::downgrade(database, "gen8", {});
        }
        journal::adopt(file);
    }
    SECTION("salvaged") {
        Plain(file).exec("PRAGMA wal_checkpoint(TRUNCATE)");
        const auto page =
            Plain(file).one("SELECT rootpage FROM sqlite_schema WHERE name = 'tapline_hash'");
        zero_page(file, map_pages(file), std::stoll(page));
        const auto report = salvage::salvage(file);
        CHECK(report.damaged);
        CHECK(report.left_behind.empty());
    }
    CHECK(journal::check(file, {}).problem.empty());
    CHECK(journal::check(file, {}).extras.empty());
    std::vector<std::string> lines;
    const auto add_line = [&lines](std::string_view line) { lines.emplace_back(line); };
    CHECK(journal::write_export(*journal::JournalReader::look(file), 1, add_line).batches == 1);
    const auto exported = wire::decode_batch(lines.at(1));
    CHECK(exported.boots == before.boots);
    CHECK(exported.evidence == before.evidence);
    CHECK(exported.acked_before == 3);
}

}  // namespace tapline::test
