#include <filesystem>
#include <set>
#include <string>

#include <catch2/catch.hpp>

#include "agent/journal/schema/adoption/adopt.hpp"
#include "agent/journal/schema/repair/take_back.hpp"
#include "tests/faults/campaign.hpp"

namespace tapline::test {

TEST_CASE("Take-back survives a fault at each operation of the disk") {
    const TempDir templates;
    const auto original = templates / "template.db";
    make_journal(original, "gen8", 6);
    journal::adopt(original);
    Centre before;
    drain(*journal::Journal::open(original), before);
    std::set<std::string> promised;
    Writer(original, promised).pour(100);
    drain(*journal::Journal::open(original), before);
    Writer(original, promised).pour(101);
    const auto all_before = ids_in(original);
    Plain(original).exec(R"sql(
CREATE TABLE n AS SELECT client_tx_id, short_id, card_uid, tap_id, duration_ms, volume_ml,
    tail_volume_ml, price_cents, status, attempts, price_per_ml_at_pour FROM pours WHERE seq > 2;
DROP TABLE pours;
ALTER TABLE n RENAME TO pours)sql");

    const TempDir dir;
    const auto file = dir / "local_journal.db";
    const journal::TakeBackOptions options{.quiet = {}, .steps = {.pause = {}, .max_rows = 4}};
    FaultyDisk disk(file);
    Campaign campaign;
    campaign.stride = stride_of(37);
    campaign.begin = [&] {
        for (const auto& entry : std::filesystem::directory_iterator(dir.path())) {
            std::filesystem::remove_all(entry.path());
        }
        Plain(original).exec("VACUUM INTO '" + file.string() + "'");
        Plain(file).exec("PRAGMA journal_mode=WAL");
        promised = ids_in(file);
    };
    campaign.path = [&] {
        Writer(file, promised).pour(102);
        journal::take_back(file, options);
        Writer(file, promised).pour(103);
    };
    campaign.check = [&] {
        check_sound(file);
        Writer(file, promised).pour(104);
        REQUIRE(promised.contains(id_of(104)));
        journal::take_back(file, options);
        check_kept(file, promised);
        Centre centre = before;
        drain(*journal::Journal::open(file), centre);
        auto all = ids_in(file);
        all.insert(all_before.begin(), all_before.end());
        REQUIRE(centre.ids == std::multiset<std::string>(all.begin(), all.end()));
    };
    every_operation(disk, "take-back", campaign);
}

}  // namespace tapline::test
