#include <csignal>
#include <cstdlib>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/db/pg/deadlines.hpp"
#include "central/db/pg/programs.hpp"
#include "central/db/pg/session.hpp"
#include "common/error.hpp"
#include "tests/support/long_run.hpp"
#include "tests/support/pg_cluster.hpp"
#include "tests/support/skip.hpp"

namespace tapline::test {

namespace {

class ShortLimit {
  public:
    ShortLimit(const std::string& name, const char* ms) : name_("TAPLINE_TEST_" + name) {
        ::setenv(name_.c_str(), ms, 1);
    }

    ~ShortLimit() { ::unsetenv(name_.c_str()); }

  private:
    std::string name_;
};

class FrozenProcess {
  public:
    explicit FrozenProcess(int pid) : pid_(pid) {
        REQUIRE(pid_ > 1);
        ::kill(pid_, SIGSTOP);
    }

    ~FrozenProcess() { ::kill(pid_, SIGCONT); }

  private:
    int pid_;
};

int postmaster_of(pg::Session& session) {
    return std::stoi(std::string(session.run("SELECT pg_read_file('postmaster.pid')")[0].text(0)));
}

}  // namespace

TEST_CASE("Deadlines.AHungBackendIsGivenUpAndItsCommitIsInDoubt") {
    const TestDatabase database(TestDatabase::Schema::empty);
    const ShortLimit limit("SILENCE_LIMIT_MS", "500");
    pg::Session session = database.connect();
    pg::Transaction transaction(session);
    const FrozenProcess backend(session.backend_pid());
    CHECK_THROWS_WITH(
        transaction.commit(),
        Catch::Contains("unknown whether") && Catch::Contains("stopped answering")
    );
    CHECK_FALSE(session.is_open());
}

TEST_CASE("Deadlines.ALongStatementGoesOnEvenIfNoProbeCanLogIn") {
    const TestDatabase database(TestDatabase::Schema::empty);
    const ShortLimit limit("SILENCE_LIMIT_MS", "500");
    pg::Session session = database.connect();
    if (is_long_run()) {
        CHECK_NOTHROW(session.run("SELECT pg_sleep(4)"));
        // This lock makes a login hang.
        CHECK_NOTHROW(session.run("BEGIN; LOCK pg_class; SELECT pg_sleep(10); COMMIT"));
    }
    PgCluster::shared()
        .connect("postgres")
        .run(fmt::format("ALTER DATABASE {} ALLOW_CONNECTIONS false", database.name()));
    CHECK_NOTHROW(session.run("SELECT pg_sleep(2.7)"));
}

TEST_CASE("Deadlines.TheHeartbeatKeepsIdleSessionsButNotPastATransactionsOwnLimit") {
    const TestDatabase database(TestDatabase::Schema::empty);
    const ShortLimit limit("LEASE_MS", "2000");
    pg::Session idle = database.connect();
    pg::Session open = database.connect();
    pg::Session failed = database.connect();
    pg::Session limited = database.connect();
    open.run("BEGIN");
    CHECK_THROWS(failed.run("BEGIN; SELECT 1/0"));
    limited.run(
        "BEGIN; SET LOCAL idle_in_transaction_session_timeout = 2001; SELECT "
        "pg_advisory_xact_lock(1)"
    );
    database.connect().run("SET lock_timeout = '60s'; SELECT pg_advisory_lock(1)");
    CHECK(idle.is_alive());
    // This would fail if a heartbeat had taken a snapshot.
    CHECK_NOTHROW(open.run("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ"));
    CHECK_NOTHROW(failed.run("ROLLBACK"));
    CHECK_THROWS_AS(limited.run("SELECT 1"), Error);
}

TEST_CASE("Deadlines.AServiceLosesAnIdleTransactionAndEndsACallThatIgnoresItsTimeout") {
    const TestDatabase database(TestDatabase::Schema::empty);
    pg::Session other = database.connect();
    const ShortLimit lease("LEASE_MS", "100");
    const ShortLimit statement("STATEMENT_LIMIT_MS", "700");
    const pg::ServiceDeadlines service;
    pg::Session session = database.connect();
    session.run("BEGIN; SELECT pg_advisory_xact_lock(1)");
    CHECK_NOTHROW(other.run("SET lock_timeout = '20s'; SELECT pg_advisory_lock(1)"));
    session = database.connect();
    session.run("SET statement_timeout = 0");
    CHECK_THROWS_WITH(session.run("SELECT pg_sleep(60)"), Catch::Contains("answered in time"));
}

TEST_CASE("Deadlines.AHungServerBlocksNeitherACancelNorAStatementNorPgDump", "[may_skip]") {
    SKIP_UNLESS(is_long_run(), "./test --long")
    const TestDatabase database(TestDatabase::Schema::empty);
    const ShortLimit limit("SILENCE_LIMIT_MS", "500");
    pg::Session session = database.connect();
    const pg::ConnectOptions connect{database.url()};
    const Child dump = pg::client_child(server_programs() / "pg_dump", connect);
    CHECK(pg::run_client(dump, {}, connect).exit_code == 0);
    const FrozenProcess postmaster(postmaster_of(session));
    const FrozenProcess backend(session.backend_pid());
    session.cancel();
    CHECK_THROWS_WITH(session.run("SELECT 1"), Catch::Contains("stopped answering"));
    CHECK_THROWS_WITH(pg::run_client(dump, {}, connect), Catch::Contains("stopped answering"));
}

}  // namespace tapline::test
