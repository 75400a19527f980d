// What the agent does to a journal, with each operation of the disk failing once. After every
// fault: the file is sound, no pour whose COMMIT the writer saw is missing, central has none twice,
// and the next start is like any other.
#include <optional>
#include <set>

#include <catch2/catch.hpp>

#include "agent/journal/journal.hpp"
#include "agent/journal/schema/adoption/adopt.hpp"
#include "agent/salvage/salvage.hpp"
#include "tests/faults/campaign.hpp"
#include "tests/sqlite/damage.hpp"
#include "tests/sqlite/test_boot.hpp"

namespace fs = std::filesystem;
using namespace tapline;
using namespace tapline::test;

namespace {

constexpr int pours_before = 12;
/// An adoption takes a second or so: every so many operations, each fault beginning elsewhere. With
/// TAPLINE_LONG every one.
constexpr int adoption_stride = 12;
constexpr int salvage_stride = 7;
constexpr int holding_stride = 41;
/// There are four faults, so each operation still meets one of them.
constexpr int serving_stride = 4;

/// As a first day leaves a journal: with the free pages that the agent holds in it.
void serve_once(const fs::path& file) {
    {
        const auto journal = journal::Journal::open(file);
        note_boot(*journal, "0");
        REQUIRE(journal->checkpoint() == 0);
    }
    Plain last(file);
    REQUIRE(std::stoi(last.one("PRAGMA freelist_count")) >= 64);
    last.exec("PRAGMA wal_checkpoint(TRUNCATE)");
}

/// Everything that a running agent does to its journal, beside a writer.
void work(const fs::path& file, Centre& centre, std::set<std::string>& promised) {
    const auto journal = journal::Journal::open(file);
    agree(*journal, centre);
    Writer writer(file, promised);
    writer.pour(101);
    note_boot(*journal, "1");
    journal->mark_held(1'000, 5);
    drain(*journal, centre);
    journal->checkpoint();
    journal->add_clock_measurement({1'800'000'000'000, 5, 0});
    writer.pour(102);
    writer.pour(103);
    journal->mark_held(1'000, 5);
    drain(*journal, centre);
    writer.pour(104);  // the hash of a single pour is stored with the next larger batch
    drain(*journal, centre);
    writer.pour(105);
    writer.pour(106);
    drain(*journal, centre);
    journal->checkpoint();
}

/// An ack, its evidence and the note that its rows were observed are stored together or not at all.
void check_evidence(const fs::path& file) {
    const auto reader = journal::JournalReader::look(file);
    const Seq acked = reader->identity().acked_through;
    const auto batch = reader->next_batch(0, {}, {}).value();
    REQUIRE(std::ssize(batch.evidence) == acked);
    if (acked > pours_before + 1) {
        REQUIRE(batch.boots.back().observed.value().through_seq >= acked);
        REQUIRE(batch.boots.back().exchange);
    }
}

}  // namespace

TEST_CASE("sending, marking and checkpointing survive a fault at each operation of the disk") {
    const TempDir dir;
    const auto template_file = dir / "template.db";
    make_journal(template_file, "gen8", pours_before);
    static_cast<void>(journal::adopt(template_file, {}));
    serve_once(template_file);
    const auto file = dir / "local_journal.db";
    std::set<std::string> promised;
    Centre centre;
    FaultyDisk disk(file);
    Campaign campaign;
    campaign.begin = [&] {
        for (const auto* suffix : {"", "-wal"}) {
            fs::remove(file.string() + suffix);
        }
        fs::remove(file.string() + "-shm");
        fs::copy_file(template_file, file);
        promised = ids_in(file);
        centre = {};
    };
    campaign.stride = stride_of(serving_stride);
    campaign.path = [&] { work(file, centre, promised); };
    campaign.check = [&] {
        check_sound(file);
        check_kept(file, promised);
        check_evidence(file);
        {
            const auto journal = journal::Journal::open(file);
            agree(*journal, centre);
            drain(*journal, centre);
            journal->checkpoint();
            REQUIRE(journal->counts().depth == 0);
        }
        check_sound(file);
        for (const auto& id : ids_in(file)) {
            INFO("pour " << id);
            REQUIRE(centre.ids.count(id) == 1);
        }
        REQUIRE(Plain(file).one("SELECT count(*) FROM pours WHERE status = 'new'") == "0");
    };
    every_operation(disk, "send, mark, checkpoint", campaign);
}

TEST_CASE("A rewind keeps the acked position through a fault at each operation of the disk") {
    const TempDir dir;
    const auto template_file = dir / "template.db";
    make_journal(template_file, "gen8", pours_before);
    static_cast<void>(journal::adopt(template_file, {}));
    {
        // As an older agent leaves it: acknowledged, and without the evidence tables.
        const auto journal = journal::Journal::open(template_file);
        journal->move_cursor(pours_before, journal->hash_at(pours_before).value());
    }
    Plain(template_file).exec("PRAGMA wal_checkpoint(TRUNCATE)");
    const auto file = dir / "local_journal.db";
    FaultyDisk disk(file);
    Campaign campaign;
    campaign.stride = stride_of(serving_stride);
    campaign.begin = [&] {
        for (const auto* suffix : {"", "-wal", "-shm"}) {
            fs::remove(file.string() + suffix);
        }
        fs::copy_file(template_file, file);
    };
    campaign.path = [&] {
        const auto journal = journal::Journal::open(file);
        journal->move_cursor(5, journal->hash_at(5).value());
        journal->start_epoch({2, 0, {}, 0});
    };
    campaign.check = [&] {
        check_sound(file);
        REQUIRE(journal::Journal::open(file)->identity().acked_before == pours_before);
    };
    every_operation(disk, "rewind", campaign);
}

TEST_CASE("A copy has its old or its new identity after a fault at each operation of the disk") {
    const TempDir dir;
    const auto template_file = dir / "template.db";
    make_journal(template_file, "gen8", pours_before);
    static_cast<void>(journal::adopt(template_file, {}));
    wire::NewJournal before;
    {
        const auto journal = journal::Journal::open(template_file);
        journal->move_cursor(5, journal->hash_at(5).value());
        before.journal_id = journal->identity().journal_id;
    }
    Plain(template_file).exec("UPDATE pours SET status = 'quarantined' WHERE seq = 2");
    Plain(template_file).exec("PRAGMA wal_checkpoint(TRUNCATE)");
    const auto promised = ids_in(template_file);
    const wire::NewJournal granted{"6f0c0f5e-6a53-8f5e-9d3a-0d8f6f3a1c11", 3};
    const auto file = dir / "local_journal.db";
    FaultyDisk disk(file);
    Campaign campaign;
    campaign.stride = stride_of(serving_stride);
    campaign.begin = [&] {
        for (const auto* suffix : {"", "-wal", "-shm"}) {
            fs::remove(file.string() + suffix);
        }
        fs::copy_file(template_file, file);
    };
    campaign.path = [&] { journal::Journal::open(file)->change_id(granted); };
    campaign.check = [&] {
        check_sound(file);
        check_kept(file, promised);
        const auto identity = journal::Journal::open(file)->identity();
        REQUIRE(identity.acked_through == 5);
        if (const wire::NewJournal now{identity.journal_id, identity.epoch}; now != before) {
            REQUIRE(now == granted);
            REQUIRE(Plain(file).one("SELECT status FROM pours WHERE seq = 2") == "confirmed");
        }
    };
    campaign.begin();
    campaign.path();
    REQUIRE(journal::Journal::open(file)->identity().journal_id == granted.journal_id);
    every_operation(disk, "change the id", campaign);
}

TEST_CASE("holding room in a journal survives faults all over its operations of the disk") {
    const TempDir dir;
    const auto template_file = dir / "template.db";
    make_journal(template_file, "gen8", pours_before);
    static_cast<void>(journal::adopt(template_file, {}));
    const auto file = dir / "local_journal.db";
    const auto promised = ids_in(template_file);
    /// A boot that the journal knows writes nothing, and then nothing is held.
    const auto hold = [&](const char* boot_digit) {
        const auto journal = journal::Journal::open(file);
        note_boot(*journal, boot_digit);
        journal->checkpoint();
    };
    FaultyDisk disk(file);
    Campaign campaign;
    campaign.stride = stride_of(holding_stride);
    campaign.begin = [&] {
        for (const auto* suffix : {"", "-wal", "-shm"}) {
            fs::remove(file.string() + suffix);
        }
        Plain(template_file).exec("VACUUM INTO '" + file.string() + "'");
        Plain(file).exec("PRAGMA journal_mode=WAL");
    };
    campaign.path = [&] { hold("1"); };
    campaign.check = [&] {
        check_sound(file);
        hold("2");
        check_sound(file);
        REQUIRE(ids_in(file) == promised);
        REQUIRE(Plain(file).one("SELECT count(*) FROM tapline_hash WHERE batch < 0") == "0");
        REQUIRE(std::stoi(Plain(file).one("PRAGMA freelist_count")) >= 64);
    };
    every_operation(disk, "hold room", campaign);
}

TEST_CASE("adopting survives faults all over its operations of the disk") {
    const TempDir dir;
    const auto file = dir / "local_journal.db";
    std::set<std::string> promised;
    FaultyDisk disk(file);
    Campaign campaign;
    campaign.stride = stride_of(adoption_stride);
    campaign.begin = [&] {
        for (const auto& entry : fs::directory_iterator(dir.path())) {
            fs::remove(entry.path());
        }
        make_journal(file, "gen5", pours_before);
        promised = ids_in(file);
    };
    campaign.path = [&] { static_cast<void>(journal::adopt(file, {})); };
    campaign.check = [&] {
        check_sound(file);
        check_kept(file, promised);
        // Whatever the fault left: the next try goes through, and what it left isn't in the way.
        REQUIRE(journal::adopt(file, {}).head == "j0001");
        check_sound(file);
        REQUIRE(ids_in(file) == promised);
        Centre centre;
        const auto journal = journal::Journal::open(file);
        drain(*journal, centre);
        REQUIRE(centre.ids == std::multiset<std::string>(promised.begin(), promised.end()));
    };
    every_operation(disk, "adopt", campaign);
}

TEST_CASE("pruning survives a fault at each operation of the disk") {
    const TempDir dir;
    const auto template_file = dir / "template.db";
    make_journal(template_file, "gen8", 40);
    static_cast<void>(journal::adopt(template_file, {}));
    {
        Centre centre;
        const auto journal = journal::Journal::open(template_file);
        drain(*journal, centre);
        journal->note_prunable(30);
    }
    serve_once(template_file);
    const auto file = dir / "local_journal.db";
    const auto all = ids_in(template_file);
    FaultyDisk disk(file);
    journal::PruneOrder order;
    order.rows = 10;
    order.at_least = 1;
    const auto prune = [&] {
        const auto journal = journal::Journal::open(file);
        for (int part = 0; journal->prune(order).more; ++part) {
            REQUIRE(part < 10);
        }
        journal->checkpoint();
    };
    Campaign campaign;
    campaign.begin = [&] {
        for (const auto* suffix : {"", "-wal", "-shm", ".tapline.ages"}) {
            fs::remove(file.string() + suffix);
        }
        fs::copy_file(template_file, file);
    };
    campaign.stride = stride_of(serving_stride);
    campaign.path = prune;
    campaign.check = [&] {
        check_sound(file);
        const auto through = Plain(file).one("SELECT pruned_through FROM tapline_journal");
        REQUIRE((through == "0" || through == "10" || through == "20" || through == "30"));
        REQUIRE(
            Plain(file).one("SELECT min(seq) FROM pours") == std::to_string(std::stoi(through) + 1)
        );
        REQUIRE(Plain(file).one("SELECT min(seq) - 1 FROM _tapline_pour") == through);
        REQUIRE(ids_in(file).size() == all.size() - std::stoul(through));
        prune();
        check_sound(file);
        REQUIRE(Plain(file).one("SELECT min(seq) || ' ' || count(*) FROM pours") == "31 10");
    };
    every_operation(disk, "prune", campaign);
}

TEST_CASE("salvaging survives faults all over its operations of the disk") {
    const TempDir dir;
    const auto damaged = dir / "damaged.db";
    make_known_journal(damaged, {120, 40, 20});
    const auto map = map_pages(damaged);
    const auto lost = std::prev(map.rows.end(), 2);
    zero_page(damaged, map, lost->first);
    const auto expected = expect(map, {120, 40, 20}, {lost->first});
    const auto file = dir / "local_journal.db";
    FaultyDisk disk(file);
    Campaign campaign;
    campaign.stride = stride_of(salvage_stride);
    campaign.begin = [&] {
        for (const auto& entry : fs::directory_iterator(dir.path())) {
            if (entry.path().filename().string().find("local_journal") != std::string::npos) {
                fs::remove_all(entry.path());
            }
        }
        fs::copy_file(damaged, file);
    };
    campaign.path = [&] { static_cast<void>(salvage::salvage(file)); };
    campaign.check = [&] {
        // The old one, with all that it had, or the new one.
        salvage::SalvageOptions look;
        look.dry_run = true;
        const auto found = salvage::salvage(file, look);
        REQUIRE((!found.damaged || found.whole == std::ssize(expected.whole)));
        static_cast<void>(salvage::salvage(file));
        check_sound(file);
        const auto whole = Plain(file).one(
            "SELECT count(*) FROM pours WHERE seq NOT IN (SELECT seq FROM tapline_salvage)"
        );
        REQUIRE(whole == std::to_string(expected.whole.size()));
        const auto journal = journal::Journal::open(file);
        REQUIRE(journal->identity().salvaged);
        REQUIRE(journal->identity().acked_through == expected.settled);
    };
    every_operation(disk, "salvage", campaign);
}
