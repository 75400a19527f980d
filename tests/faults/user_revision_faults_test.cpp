// User revisions with each operation of the disk failing in turn. Afterwards the journal is sound,
// its schema matches its log, no pour or value is lost, and the next attempt succeeds.
#include <set>
#include <string>

#include <catch2/catch.hpp>

#include "tests/faults/campaign.hpp"
#include "tests/sqlite/user_journal.hpp"

namespace tapline::test {

namespace {

constexpr int user_revision_stride = 113;

void check_after_fault(UserJournal& bar, std::set<std::string>& promised, bool up) {
    check_sound(bar.file);
    if (const auto state = bar.state(); state.unfinished.empty()) {
        REQUIRE(bar.has_column("glass") == (state.head() == "rev2"));
    }
    Writer(bar.file, promised).pour(201);
    REQUIRE(promised.contains(id_of(201)));
    REQUIRE((up ? bar.upgrade() : bar.downgrade("rev1")) == "ok");
    REQUIRE(bar.has_column("glass") == up);
    if (up) {
        REQUIRE(bar.one("SELECT count(glass) FROM pours WHERE seq <= 13") == "13");
    }
    check_sound(bar.file);
    check_kept(bar.file, promised);
    REQUIRE(bar.one("SELECT seq FROM pours WHERE note = 'kept'") == "13");
    REQUIRE(bar.one("SELECT count(*) FROM sqlite_schema WHERE name LIKE 'tapline_step%'") == "0");
    Centre centre;
    drain(*journal::Journal::open(bar.file), centre);
    const auto ids = ids_in(bar.file);
    REQUIRE(centre.ids == std::multiset<std::string>(ids.begin(), ids.end()));
}

void migrate_with_faults(bool up) {
    UserJournal bar;
    bar.write("ALTER TABLE pours ADD note TEXT; CREATE INDEX by_note ON pours (note)");
    bar.write(add_and_fill_glass, drop_glass);
    REQUIRE(bar.upgrade(up ? "rev1" : "rev2") == "ok");
    bar.pour("note", "'kept'");
    bar.options.backup = up;
    bar.options.migrate.steps->at_once = !up;
    const TempDir templates;
    bar.exec("VACUUM INTO '" + (templates / "journal.db").string() + "'");
    std::set<std::string> promised;
    FaultyDisk disk(bar.file);
    Campaign campaign;
    campaign.stride = stride_of(user_revision_stride);
    campaign.begin = [&] {
        for (const auto& entry : std::filesystem::directory_iterator(bar.dir.path())) {
            std::filesystem::remove_all(entry.path());
        }
        std::filesystem::copy_file(templates / "journal.db", bar.file);
        bar.exec("PRAGMA journal_mode=WAL");
        promised = ids_in(bar.file);
    };
    campaign.path = [&] {
        Writer writer(bar.file, promised);
        auto options = bar.options;
        int number = 100;
        options.migrate.progress = [&](std::string_view) { writer.pour(++number); };
        try {
            bar.report = up ? journal::apply_user_revision(bar.file, bar.chain.back(), options)
                            : journal::revert_user_revision(bar.file, options);
        } catch (const Error& error) {
            bar.waiting = journal::is_waiting(error);
            bar.message = error.what();
            throw;
        }
    };
    bar.waiting = true;
    campaign.check = [&] {
        INFO(bar.message);
        REQUIRE(bar.waiting);  // a failing disk is no reason to fail the revision
        check_after_fault(bar, promised, up);
    };
    every_operation(disk, up ? "user revision" : "user downgrade in steps", campaign);
}

}  // namespace

TEST_CASE("A user revision with a batch step survives a fault at each disk operation") {
    migrate_with_faults(true);
}

TEST_CASE("A user revision's downgrade in steps survives a fault at each disk operation") {
    migrate_with_faults(false);
}

}  // namespace tapline::test
