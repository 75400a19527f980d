#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/db/settling_rules/choose.hpp"
#include "central/ops/health/history_watch.hpp"
#include "central/schema/revision/ledger.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

struct HistoryWatchFixture {
    TestDatabase database;
    pg::Session session = database.connect();
    bar::Rules rules = *bar::choose_rules(session).rules;

    /// The statements that repair all stopped histories.
    std::string repair() {
        std::string sql;
        for (const bar::HistoryLapse& lapse : health::read_stopped_histories(session, rules)) {
            sql += lapse.repair_sql;
        }
        return sql;
    }

    std::string triggers() {
        const pg::Result all = session.run(
            "SELECT string_agg(pg_get_triggerdef(oid) || tgenabled::text, ' ' ORDER BY tgname) "
            "FROM pg_trigger WHERE tgname LIKE 'tapline%'"
        );
        return std::string(all[0].text(0));
    }
};

}  // namespace

TEST_CASE("The repair of any history trigger restores it as the revisions made it") {
    HistoryWatchFixture f;
    const std::string before = f.triggers();
    const pg::Result triggers = f.session.run(
        "SELECT tgname, tgrelid::regclass FROM pg_trigger WHERE tgname ~ "
        "'^tapline_note_(card|tap|price)'"
    );
    REQUIRE(triggers.rows() == 7);
    for (const pg::Row row : triggers) {
        const std::string name(row.text(0));
        const std::string table(row.text(1));
        for (const std::string& breakage :
             {fmt::format("ALTER TABLE {} DISABLE TRIGGER {}", table, name),
              fmt::format("ALTER TABLE {} ENABLE REPLICA TRIGGER {}", table, name),
              fmt::format("DROP TRIGGER {} ON {}", name, table)}) {
            INFO(breakage);
            f.session.run(breakage);
            health::watch_histories(f.session);
            REQUIRE_FALSE(f.repair().empty());
            f.session.run(f.repair());
            CHECK(f.repair().empty());
            CHECK(f.triggers() == before);
        }
    }
}

TEST_CASE("A bar with its own tables misses only a trigger that it had and that its rules need") {
    HistoryWatchFixture f;
    f.session.run(
        "INSERT INTO tapline.setting (key, value) VALUES ('tables', 'own'); DROP FUNCTION "
        "tapline.record_history CASCADE"
    );
    health::watch_histories(f.session);
    CHECK(f.repair().empty());
    f.session.run(
        "CREATE TRIGGER tapline_own AFTER UPDATE ON public.taps FOR EACH ROW EXECUTE FUNCTION "
        "tapline.note_tap_keg('tap_id', 'keg_id')"
    );
    const std::string before = f.triggers();
    health::watch_histories(f.session);
    f.session.run("DROP TRIGGER tapline_own ON public.taps");
    health::watch_histories(f.session);
    REQUIRE_FALSE(f.repair().empty());

    SECTION("it is created again") {
        f.session.run(f.repair());
        CHECK(f.triggers() == before);
    }
    SECTION("the rules no longer read its history") {
        f.rules.facts.sql = "SELECT keg_id FROM taps";
    }
    CHECK(f.repair().empty());
}

TEST_CASE("A trigger whose column was renamed records nothing, and is reported") {
    HistoryWatchFixture f;
    f.session.run("ALTER TABLE public.beverages RENAME sell_price_per_liter TO price");
    CHECK_THAT(f.repair(), Catch::Contains("reads the column sell_price_per_liter, which is gone"));
}

TEST_CASE("A running migration neither raises nor ends the problem of a disabled trigger") {
    HistoryWatchFixture f;
    f.session.run("ALTER TABLE public.cards DISABLE TRIGGER USER");
    health::watch_histories(f.session);
    pg::Session migration = f.database.connect();
    migration.query("SELECT pg_advisory_lock($1::bigint)", revision::runner_lock_key);
    migration.run("ALTER TABLE public.taps DISABLE TRIGGER USER");
    health::watch_histories(f.session);
    // The reader must not wait for the migration's locks either.
    const pg::Transaction step(migration, "LOCK public.cards, public.taps");
    f.session.run("SET lock_timeout = '1s'");
    CHECK_THAT(f.repair(), Catch::Contains("public.cards") && !Catch::Contains("public.taps"));
}

}  // namespace tapline::test
