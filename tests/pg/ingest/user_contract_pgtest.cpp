// Contracts that require a user revision, and user revisions that require a PostgreSQL revision.
#include <string>

#include <catch2/catch.hpp>

#include "central/db/compat/contract.hpp"
#include "tests/pg/ingest/bar.hpp"
#include "tests/pg/schema/revision/revision_lab.hpp"

namespace tapline::test {

namespace {

/// The published chain is a, b, c. The chain digest at each is its id, repeated.
struct UserContractFixture {
    TestDatabase database;
    pg::Session session = database.connect();
    Bar bar{session};
    FakeJournal journal{1};

    UserContractFixture() {
        furnish(bar);
        journal.add(pour(1, "x", 100));
        session.run(R"sql(
INSERT INTO tapline.user_revision (revision, ordinal, digest, chain_digest, body, requires_central)
SELECT id, n, repeat(id, 64), repeat(id, 64), '', CASE id WHEN 'b' THEN '0001_m1_baseline' ELSE '' END
FROM unnest('{a,b,c}'::text[]) WITH ORDINALITY AS u(id, n)
)sql");
    }

    wire::HelloReply report(const std::string& head, const std::string& oldest, char digest) {
        wire::Hello hello = journal.hello_message();
        hello.user_revisions.emplace();
        hello.user_revisions->head = head;
        hello.user_revisions->oldest_unacked = oldest;
        hello.user_revisions->chain_digest = std::string(head.empty() ? 0U : 64U, digest);
        hello.user_revisions->accepts_remote = true;
        return fleet::hello(session, "tap-1", hello).value();
    }

    std::string reasons() {
        std::string text;
        for (const compat::Blocker& blocker : compat::blockers(session, "b")) {
            text += compat::to_string(blocker.reason);
        }
        return text;
    }

    void add_rollout(int id, const std::string& target, bool is_rollback) {
        session.query(
            R"sql(
INSERT INTO tapline.rollout (rollout_id, target, is_rollback, all_devices, started_by) VALUES ($1, $2, $3, true, 'tester')
)sql",
            id,
            target,
            is_rollback
        );
    }

    bool is_required() { return compat::find_dependent(session, {"0001_m1_baseline"}).has_value(); }
};

}  // namespace

TEST_CASE_METHOD(UserContractFixture, "Each journal that isn't ready blocks", "[user contract]") {
    journal.hello(session);
    CHECK(reasons() == "not_reported");
    report("", "", ' ');
    CHECK(reasons() == "writes_old");
    report("b", "b", 'f');
    CHECK(reasons() == "other_chain");
    report("b", "b", 'b');
    CHECK(reasons().empty());
    report("c", "a", 'c');
    CHECK(reasons() == "holds_old");
    session.run("UPDATE tapline.cursor SET cursor = 1");
    CHECK(reasons().empty());
    session.run("UPDATE tapline.journal_report SET attempt_state = 'running', attempt_target = 'c'"
    );
    CHECK(reasons() == "migrating");
    session.run("UPDATE tapline.journal_report SET attempt_state = 'waiting', attempt_target = 'a'"
    );
    CHECK(reasons() == "rolling_back");
    session.run("UPDATE tapline.journal_report SET attempt_state = NULL");
    add_rollout(1, "a", true);
    CHECK(reasons() == "rolling_back");
    session.run("UPDATE tapline.journal SET reported_at = now()");
    CHECK(reasons() == "not_reported");
    session.run("UPDATE tapline.controller SET status = 'retired'");
    CHECK(reasons().empty());
    session.run("INSERT INTO tapline.controller (name, status) VALUES ('boxed', 'enrolled')");
    CHECK(reasons() == "never_seen");
}

TEST_CASE_METHOD(
    UserContractFixture, "A journal below the minimum is ordered up", "[user contract]"
) {
    const compat::Contract contract{"app", "retire", "b"};
    report("a", "a", 'a');
    CHECK(error_of([&] { compat::fix_minimum(session, contract, "x"); }).code() == "fleet_behind");
    report("b", "b", 'b');
    compat::fix_minimum(session, contract, "x");
    const auto directives = report("", "", ' ').user_revisions.value();
    CHECK(directives.minimum == "b");
    CHECK(directives.order.value().target == "b");
    compat::give_back(session, contract);
    CHECK(bar.number("SELECT count(*) FROM tapline.user_journal_minimum") == 0);
}

TEST_CASE_METHOD(
    UserContractFixture, "Only a fleet needs the revision published", "[user contract]"
) {
    const auto check = [&] { compat::check_fleet(session, {"app", "retire", "d"}, true); };
    check();
    journal.hello(session);
    CHECK(error_of(check).code() == "journal_unknown");
    session.run("DROP TABLE tapline.user_journal_minimum");
    CHECK(error_of(check).code() == "fleet_unknown");
}

TEST_CASE_METHOD(
    UserContractFixture, "A requirement lasts until the rollback ends", "[user contract]"
) {
    report("a", "a", 'a');
    CHECK_FALSE(is_required());
    add_rollout(1, "c", false);
    CHECK(is_required());
    report("c", "c", 'c');
    session.run("UPDATE tapline.rollout SET target = 'a'");  // as `rollout rollback` does
    add_rollout(2, "a", true);
    CHECK(is_required());
    report("a", "a", 'a');
    CHECK_FALSE(is_required());
}

}  // namespace tapline::test
