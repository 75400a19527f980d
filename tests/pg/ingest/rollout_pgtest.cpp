// Rollouts as devices see them in their hellos, and as operators see them in the overview.
#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <thread>
#include <tuple>
#include <vector>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/db/compat/blockers.hpp"
#include "central/ingest/fleet/devices/retire.hpp"
#include "central/ingest/fleet/hello_responder.hpp"
#include "central/ingest/rollout/control.hpp"
#include "central/ingest/rollout/overview.hpp"
#include "central/ingest/rollout/removals.hpp"
#include "central/ingest/rollout/store.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"
#include "tests/pg/ingest/bar.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

/// The revisions rev1 to rev`count`. The last one adds `column` and has the extra header line.
rollout::Publication rollout_files(
    std::size_t count, const std::string& column = "glass", const std::string& header = ""
) {
    std::vector<revision::SourceFile> files;
    for (std::size_t i = 1; i <= count; ++i) {
        const std::string name = fmt::format("{}{}", i == count ? column : "glass", i);
        files.push_back(
            {fmt::format("rev{}.sql", i),
             fmt::format(
                 "-- Revision ID: rev{0}\n-- Revises: {1}\n{2}\n-- tapline: upgrade\n"
                 "ALTER TABLE pours ADD {3};\n-- tapline: downgrade\nALTER TABLE pours DROP {3};\n",
                 i,
                 i == 1 ? "" : fmt::format("rev{}", i - 1),
                 i == count ? header : "",
                 name
             )}
        );
    }
    return {revision::load_user_revisions(std::move(files)), count};
}

template <typename Work>
std::string rollout_error(const Work& work) {
    try {
        work();
    } catch (const Error& error) {
        return error.code();
    }
    return "no error";
}

/// Journal N belongs to the device tap-N.
struct RolloutFixture {
    TestDatabase database;
    pg::Session session = database.connect();
    std::map<int, wire::Hello> hellos;
    fleet::HelloResponder
        responder;  ///< so that every case also shows that heartbeats miss no order

    explicit RolloutFixture(int devices) {
        for (int number = 1; number <= devices; ++number) {
            reply(number);
            reply(number);
        }
    }

    wire::Hello& hello(int number) {
        if (!hellos.contains(number)) {
            hellos[number] = FakeJournal(number, fmt::format("tap-{}", number)).hello_message();
            hellos[number].user_revisions.emplace();
            hellos[number].clock.utc_ms = 1;
        }
        return hellos[number];
    }

    wire::HelloReply reply(int number) {
        const fleet::HelloRequest request{hello(number), 50};
        const auto heartbeat = responder.answer_heartbeats(session, {request}, {}).front();
        return heartbeat ? *heartbeat : responder.answer(session, request, {}).value();
    }

    std::optional<wire::RevisionOrder> order(int number) {
        return reply(number).user_revisions.value().order;
    }

    void set_head(int number, const std::string& head) {
        const rollout::Plan plan = rollout::read_plan(session);
        hello(number).user_revisions->head = head;
        hello(number).user_revisions->chain_digest =
            head.empty() ? "" : plan.chain.at(plan.ordinal_of(head).value() - 1).chain_digest;
    }

    void report(int number, const wire::RevisionOrder& given, wire::AttemptState state) {
        hello(number).user_revisions->outcome = {given.attempt, state, given.target, "code", "why"};
        reply(number);
    }

    /// Follows the order that the journal must get, and returns its target.
    std::string apply(int number) {
        const wire::RevisionOrder given = order(number).value();
        set_head(number, given.target);
        report(number, given, wire::AttemptState::applied);
        return given.target;
    }

    void fail(int number) { report(number, order(number).value(), wire::AttemptState::failed); }

    void start(const rollout::Publication& files, const rollout::Stage& stage = {true}) {
        rollout::start(session, files, stage, "anna");
    }

    rollout::Overview overview() { return rollout::read_overview(session).value(); }

    /// The progress, then each journal's reason.
    std::string status() {
        const rollout::Overview current = overview();
        std::string text = fmt::format("{}:", to_string(current.progress));
        for (const auto& journal : current.journals) {
            text += fmt::format(" {}", to_string(journal.reason));
        }
        return text;
    }
};

}  // namespace

TEST_CASE("A rollout reaches its stage first, then all, and later devices", "[rollout]") {
    RolloutFixture taps(2);
    CHECK_FALSE(rollout::read_overview(taps.session));
    taps.start(rollout_files(2), {.devices = {"tap-1"}});
    CHECK_FALSE(taps.order(2));
    const auto first = taps.order(1);
    CHECK(first.value().steps.size() == 2);
    CHECK(taps.order(1) == first);
    CHECK(taps.apply(1) == "rev2");
    CHECK(taps.status() == "stage_done: at_target not_in_stage");
    rollout::extend(taps.session, {true}, "anna");
    taps.apply(2);
    CHECK(taps.status() == "done: at_target at_target");
    CHECK(rollout_error([&] { taps.start(rollout_files(1)); }) == "below_target");

    taps.start(rollout_files(3), {.devices = {"tap-1"}});
    taps.fail(1);
    CHECK(taps.apply(3) == "rev2");
    CHECK(taps.status() == "paused: failed not_in_stage not_in_stage");
}

TEST_CASE("Concurrent hellos get only the first turns, and a success adds one", "[rollout]") {
    RolloutFixture taps(8);
    taps.start(rollout_files(1));
    const auto count_orders = [&] {
        std::vector<std::jthread> threads;
        for (const auto& entry : taps.hellos) {
            threads.emplace_back([&entry, session = taps.database.connect()]() mutable {
                std::ignore = fleet::hello(session, entry.second.controller, entry.second);
            });
        }
        threads.clear();
        return rollout::count_migrating(taps.session, 1);
    };
    const auto first = taps.order(1).value();
    CHECK(count_orders() == rollout::initial_at_once);
    CHECK(taps.reply(9).directives.heartbeat_s == 5);
    taps.set_head(1, "rev1");
    taps.report(1, first, wire::AttemptState::running);
    CHECK_FALSE(taps.order(9));
    taps.report(1, first, wire::AttemptState::applied);
    CHECK(count_orders() == rollout::initial_at_once + 1);

    rollout::Plan plan = rollout::read_plan(taps.session);
    plan.rollouts.front().successes = 10'000;
    const auto decision = rollout::decide(plan, {.device = "tap-9", .has_report = true});
    CHECK(decision.move.value().max_at_once == rollout::highest_at_once);
}

TEST_CASE("A silent device keeps its turn; a waiting or skipped one frees it", "[rollout]") {
    RolloutFixture taps(5);
    taps.start(rollout_files(1));
    const auto first = taps.order(1).value();
    REQUIRE((taps.order(2) && taps.order(3)));
    taps.session.run("UPDATE tapline.journal_report SET reported_at = now() - interval '1 day'");
    CHECK_FALSE(taps.order(4));
    taps.report(1, first, wire::AttemptState::waiting);
    CHECK(taps.order(1) == first);
    CHECK(taps.order(4));
    CHECK_FALSE(taps.order(5));
    rollout::resume(taps.session, {"tap-2"}, "anna");
    CHECK(taps.order(5));
    CHECK(taps.status() == "running: waiting skipped offline migrating migrating");
}

TEST_CASE("A failure pauses the rollout until it is retried or skipped", "[rollout]") {
    RolloutFixture taps(2);
    taps.start(rollout_files(1));
    const auto first = taps.order(1).value();
    REQUIRE(taps.order(2));
    taps.fail(1);
    CHECK_FALSE(taps.order(1));
    CHECK_FALSE(taps.order(2));
    CHECK(taps.status() == "paused: failed paused");
    CHECK(taps.overview().pause.value().failed_device == "tap-1");
    CHECK(rollout_error([&] { taps.start(rollout_files(2)); }) == "rollout_paused");
    CHECK(rollout_error([&] { taps.start(rollout_files(1)); }) == "rollout_paused");
    CHECK(taps.overview().plan.chain.size() == 1);

    rollout::resume(taps.session, {}, "anna");
    CHECK(taps.order(1).value().attempt != first.attempt);
    taps.fail(1);
    rollout::resume(taps.session, {"tap-1"}, "anna");
    CHECK_FALSE(taps.order(1));
    taps.apply(2);
    CHECK(taps.status() == "done: skipped at_target");
    rollout::extend(taps.session, {.devices = {"tap-1"}}, "anna");
    CHECK(taps.apply(1) == "rev1");
}

TEST_CASE("A failed probation stops a rollout that has started meanwhile", "[rollout]") {
    RolloutFixture taps(2);
    taps.start(rollout_files(1), {.devices = {"tap-1"}});
    const auto first = taps.order(1).value();
    taps.set_head(1, "rev1");
    taps.report(1, first, wire::AttemptState::running);
    CHECK(taps.status() == "running: migrating not_in_stage");
    taps.start(rollout_files(1));
    taps.report(1, first, wire::AttemptState::failed);
    CHECK(taps.status() == "paused: failed paused");
}

TEST_CASE("A published file can be replaced once no device can have it", "[rollout]") {
    RolloutFixture taps(3);
    taps.start(rollout_files(1));
    taps.apply(1);
    const auto late = taps.order(3).value();
    taps.fail(2);
    const auto replace = [&] { taps.start(rollout_files(1, "cup"), {.devices = {"tap-2"}}); };
    CHECK(rollout_error(replace) == "revision_in_use");
    rollout::roll_back(taps.session, "", "anna", true);
    CHECK(taps.order(1).value().downgrade);
    taps.apply(1);
    CHECK(rollout_error(replace) == "revision_in_use");
    taps.report(3, late, wire::AttemptState::failed);
    CHECK(taps.status() == "done: at_target at_target at_target");
    replace();
    CHECK(taps.order(2).value().steps.at(0).digest != late.steps.at(0).digest);
    taps.apply(2);
    CHECK_FALSE(taps.order(1));
    CHECK_FALSE(taps.order(2));
}

TEST_CASE("A rollback keeps lower revisions in force and respects the minimum", "[rollout]") {
    RolloutFixture taps(1);
    taps.start(rollout_files(2));
    taps.apply(1);
    const auto roll_back = [&](const std::string& typed) {
        const auto target = rollout::resolve_rollback(rollout::read_plan(taps.session), typed);
        return rollout_error([&] { rollout::roll_back(taps.session, target, "anna", true); });
    };
    CHECK(roll_back("head") == "nothing_to_roll_back");
    CHECK(roll_back("") == "no error");
    CHECK(roll_back("") == "no error");
    CHECK(taps.apply(1) == "rev1");
    CHECK(taps.apply(2) == "rev1");
    taps.session.run("UPDATE tapline.user_revision SET irreversible = true");
    CHECK(roll_back("base") == "irreversible");

    taps.session.run("INSERT INTO tapline.user_journal_minimum VALUES ('app', 'c', 'rev1', 'x')");
    CHECK(roll_back("base") == "below_minimum");
    CHECK(rollout_error([&] { taps.start(rollout_files(1, "cup")); }) == "below_minimum");
    rollout::pause(taps.session, "", "anna");
    taps.fail(3);
    CHECK_FALSE(taps.order(3));
    CHECK(taps.apply(4) == "rev1");
    CHECK(taps.reply(4).user_revisions.value().minimum == "rev1");
    fleet::retire(taps.session, "tap-4", "sold", "anna");
    CHECK(taps.reply(4).user_revisions.value().minimum.empty());
}

TEST_CASE("A rollback from a restored backup pauses instead of downgrading", "[rollout]") {
    RolloutFixture taps(1);
    taps.start(rollout_files(1));
    rollout::roll_back(taps.session, "", "anna");
    taps.session.run("UPDATE tapline.rollout SET resumed_at = now() - interval '1 day'");
    const wire::RevisionOrder forgotten{taps.reply(1).server_utc_ms - 60'000, false, "rev1"};
    taps.set_head(1, "rev1");
    taps.report(1, forgotten, wire::AttemptState::applied);
    CHECK_FALSE(taps.order(1));
    CHECK(taps.overview().pause.value().by == "central");
    rollout::resume(taps.session, {}, "anna");
    CHECK(taps.order(1).value().downgrade);
}

TEST_CASE("A rollback goes on when a journal starts a new epoch", "[rollout]") {
    RolloutFixture taps(1);
    taps.start(rollout_files(1));
    taps.apply(1);
    rollout::roll_back(taps.session, "", "anna", true);
    taps.session.run("UPDATE tapline.rollout SET resumed_at = now() - interval '1 day'");
    taps.report(1, taps.order(1).value(), wire::AttemptState::waiting);
    // The order is now stored under another epoch than the one in the hello.
    taps.session.run("UPDATE tapline.journal_report SET epoch = epoch + 1");
    CHECK(taps.order(1));
    CHECK_FALSE(taps.overview().pause);
}

TEST_CASE("Only a corrected file restarts a stage that has failed", "[rollout]") {
    RolloutFixture taps(2);
    taps.start(rollout_files(1), {.devices = {"tap-1"}});
    taps.fail(1);
    CHECK(rollout_error([&] { taps.start(rollout_files(1)); }) == "rollout_paused");
    CHECK(rollout_error([&] { taps.start(rollout_files(2)); }) == "rollout_paused");
    taps.start(rollout_files(1, "cup"));
    CHECK(taps.apply(1) == "rev1");
}

TEST_CASE("A rollback is extended only to a skipped device", "[rollout]") {
    RolloutFixture taps(1);
    taps.start(rollout_files(1));
    rollout::roll_back(taps.session, "", "anna");
    const auto extend = [&](const rollout::Stage& stage) {
        return rollout_error([&] { rollout::extend(taps.session, stage, "anna"); });
    };
    CHECK(extend({true}) == "rolled_back");
    CHECK(extend({.bars = {"harbour"}}) == "rolled_back");
    CHECK(extend({.devices = {"tap-1"}}) == "rolled_back");
    rollout::resume(taps.session, {"tap-1"}, "anna");
    CHECK(extend({.devices = {"tap-1"}}) == "no error");
}

TEST_CASE("Each stage that drops or renames something needs a confirmation", "[rollout]") {
    const revision::SourceFile file{"tidy_up.sql", R"sql(-- Revision ID: tidy
-- Revises:
-- tapline: upgrade
alter table main.pours /* unused */ drop "a b";
ALTER TABLE pours RENAME COLUMN c TO d;
ALTER TABLE e RENAME TO f;
DROP TABLE IF EXISTS main.g;
DROP VIEW h;
DROP INDEX i;
ALTER TABLE pours ADD j DEFAULT 'DROP TABLE k';
-- tapline: rebuild table=l drop=m
CREATE TABLE l (n);
-- tapline: downgrade
ALTER TABLE pours DROP COLUMN j;
)sql"};
    const auto names = rollout::removed_names(revision::parse_user_revision(file).upgrade);
    CHECK(joined(names) == "pours.\"a b\", pours.c, e, g, h, l.m");

    RolloutFixture taps(2);
    const rollout::Publication files{revision::load_user_revisions({file}), 1};
    CHECK(rollout_error([&] { taps.start(files); }) == "taps_not_updated");
    CHECK(rollout::read_plan(taps.session).chain.empty());
    taps.start(files, {.devices = {"tap-1"}, .taps_updated = true});
    taps.apply(1);
    const auto extend = [&] { rollout::extend(taps.session, {true}, "anna"); };
    CHECK(rollout_error(extend) == "taps_not_updated");
    rollout::extend(taps.session, {.all_devices = true, .taps_updated = true}, "anna");
    CHECK(rollout_error([&] { taps.start(files); }) == "no error");
    CHECK_THROWS_WITH(rollout::roll_back(taps.session, "", "anna"), Catch::Contains("pours.j"));
    CHECK_FALSE(taps.order(1));
}

TEST_CASE("Devices that can't take part are served, listed and given no order", "[rollout]") {
    RolloutFixture taps(5);
    taps.start(rollout_files(2));
    taps.hello(1).user_revisions.reset();
    CHECK_FALSE(taps.reply(1).user_revisions);
    taps.hello(2).user_revisions->accepts_remote = false;
    taps.hello(3).user_revisions = {.head = "rev1", .chain_digest = std::string("\0\xff", 2)};
    fleet::retire(taps.session, "tap-4", "sold", "anna");
    for (const int number : {2, 3, 4}) {
        CHECK_FALSE(taps.order(number));
    }
    taps.hello(6).controller = "tap-5";
    taps.apply(6);
    CHECK(taps.status() == "running: never_seen refuses_remote other_chain queued at_target");
    CHECK(taps.overview().counts.at(0).devices == 3);
    fleet::retire_journal(taps.session, "tap-5", journal_id(5), "new card", "anna");
    CHECK(taps.status() == "running: never_seen refuses_remote other_chain at_target");
    CHECK(taps.overview().counts.at(2).revision == "rev2");
}

TEST_CASE("A journal whose agent stops reporting no longer counts as migrated", "[rollout]") {
    RolloutFixture taps(1);
    taps.start(rollout_files(1));
    taps.apply(1);
    CHECK(taps.status() == "done: at_target");
    taps.session.run("UPDATE tapline.controller SET status = 'enrolled'");
    CHECK(compat::blockers(taps.session, "rev1").empty());
    taps.hello(1).user_revisions.reset();
    for (int hellos = 0; hellos < 2; ++hellos) {
        taps.reply(1);
        CHECK(taps.status() == "running: never_seen");
        CHECK(compat::blockers(taps.session, "rev1").at(0).reason == compat::Reason::not_reported);
    }
}

TEST_CASE("A rollout can wait until each bar is closed", "[rollout]") {
    RolloutFixture taps(3);
    taps.session.run(R"sql(
INSERT INTO tapline.bar VALUES ('tap-1', 'UTC', ARRAY[int4range(0, 10080)]), ('tap-2', 'UTC', '{}');
UPDATE tapline.controller SET bar = name)sql");
    taps.start(rollout_files(1), {.bars = {"tap-1", "tap-2", "tap-3"}, .when_closed = true});
    CHECK_FALSE(taps.order(1));
    CHECK_FALSE(taps.order(3));
    taps.apply(2);
    CHECK(taps.status() == "waiting: bar_open at_target no_opening_hours");
}

TEST_CASE("Requires Central is checked at the start and before each order", "[rollout]") {
    RolloutFixture taps(1);
    const auto stamp = [&](const char* id) {
        taps.session.query("UPDATE public.alembic_version SET version_num = $1", id);
    };
    auto files = rollout_files(1, "glass", "-- Requires Central: rev2\n");
    const auto start = [&] { taps.start(files); };
    SECTION("with the files of app") {
        files.app = rollout_files(3).revisions.lineage;
        files.assume_applied = {"rev2"};
        stamp("rev1");
        CHECK(rollout_error(start) == "central_not_ready");
        stamp("rev3");
        start();
        stamp("rev1");
        CHECK_FALSE(taps.order(1));
        CHECK(taps.status() == "waiting: central_not_ready");
    }
    SECTION("with the bar's own Alembic") {
        stamp("rev3");
        CHECK(rollout_error(start) == "central_not_ready");
        files.assume_applied = {"rev2"};
        start();
        files.assume_applied.clear();
        start();
    }
    stamp("rev4");
    CHECK(taps.order(1));
    CHECK(std::ranges::contains(taps.reply(1).user_revisions.value().app_revisions, "rev2"));
}

TEST_CASE("A fault in the rollout's tables doesn't fail the hello", "[rollout]") {
    RolloutFixture taps(1);
    taps.start(rollout_files(1));
    taps.session.run("ALTER TABLE tapline.journal_report ADD CONSTRAINT fault CHECK (attempt = 0)");
    taps.hello(1).depth = 7;
    CHECK_FALSE(taps.reply(1).user_revisions);
    CHECK(Bar(taps.session).number("SELECT depth FROM tapline.journal") == 7);
    taps.session.run("ALTER TABLE tapline.journal_report DROP CONSTRAINT fault");
    CHECK(taps.order(1));
}

TEST_CASE("The rollout costs an idle hello one prepared statement", "[rollout]") {
    RolloutFixture taps(1);
    taps.start(rollout_files(1));
    taps.apply(1);
    const auto executions = [&] {
        return Bar(taps.session)
            .number(
                "SELECT sum(generic_plans + custom_plans) FROM pg_prepared_statements WHERE name "
                "LIKE 'rollout%'"
            );
    };
    const auto before = executions();
    taps.reply(1);
    CHECK(executions() == before + 1);
}

}  // namespace tapline::test
