#include "tests/fuzz/sample_journal.hpp"

#include <fmt/format.h>

#include "agent/journal/export.hpp"
#include "agent/journal/journal.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "tests/sqlite/files.hpp"
#include "tests/sqlite/test_boot.hpp"

namespace tapline::fuzz {

namespace {

constexpr std::string_view sql_sample_pour = R"sql(
INSERT INTO pours (client_tx_id, short_id, card_uid, tap_id, duration_ms, volume_ml, price_cents,
                   price_per_ml_at_pour, recorded_at, note)
VALUES ('{}', 'AB12CD34', '04a2b6c8', 1, 8000, 250, 1125, 4.5, '2026-11-20T18:00:00.000Z',
        zeroblob({})))sql";

void add_pours(const std::filesystem::path& file, int first, int last) {
    test::Plain tap(file);
    for (int number = first; number <= last; ++number) {
        const int note_bytes = number == 2 ? 2 * sample_page_bytes : 2;
        tap.exec(fmt::format(sql_sample_pour, test::id_of(number), note_bytes));
    }
}

void acknowledge(journal::Journal& opened, std::int64_t rows) {
    const auto identity = opened.identity();
    journal::BatchLimits limits;
    limits.rows = rows;
    const auto batch =
        opened.next_batch(identity.acked_through, identity.acked_hash, limits).value();
    journal::AckRecord ack;
    ack.first_seq = batch.first_seq;
    ack.acked_through = batch.last_seq;
    ack.hash = batch.hash;
    opened.record_ack(ack);
}

SampleJournal make_sample() {
    const test::TempDir directory;
    const auto file = directory / "journal.db";
    test::Plain(file).exec(fmt::format("PRAGMA page_size={}; VACUUM", sample_page_bytes));
    test::make_journal(file, "gen8", 0);
    static_cast<void>(journal::adopt(file));
    test::Plain(file).exec("ALTER TABLE pours ADD COLUMN note BLOB DEFAULT 'none'");
    auto opened = journal::Journal::open(file);
    test::note_boot(*opened, "1");
    add_pours(file, 1, 14);
    acknowledge(*opened, 5);
    acknowledge(*opened, 5);
    test::Plain(file).exec("PRAGMA wal_checkpoint(TRUNCATE)");
    add_pours(file, 15, 17);
    acknowledge(*opened, 4);

    SampleJournal sample;
    const auto append = [&sample](std::string_view line) { sample.exported += line; };
    static_cast<void>(journal::write_export(*opened, 15, append));
    const auto all = opened->next_batch(0, {}, {}).value();
    for (const auto& pour : all.rows) {
        sample.hashes.insert(next_hash({}, pour));
    }
    opened.reset();
    sample.main = test::all_of(file);
    sample.wal = test::all_of(file.string() + "-wal");
    return sample;
}

}  // namespace

const SampleJournal& sample_journal() {
    static const SampleJournal sample = make_sample();
    return sample;
}

}  // namespace tapline::fuzz
