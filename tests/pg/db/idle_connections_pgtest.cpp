#include <list>
#include <set>

#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/db/pg/idle_connections.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

namespace {

struct ReuseFixture {
    TestDatabase database{TestDatabase::Schema::empty};
    std::shared_ptr<pg::IdleConnections> idle =
        std::make_shared<pg::IdleConnections>(std::chrono::hours(1));
    pg::ConnectOptions options{.url = database.url(), .idle = idle};

    [[nodiscard]] int next_pid() const { return pg::Session(options).backend_pid(); }

    [[nodiscard]] std::string next_value(std::string_view sql) const {
        return std::string(pg::Session(options).run(sql)[0].text(0));
    }
};

}  // namespace

TEST_CASE_METHOD(ReuseFixture, "A reused connection keeps nothing of the last session") {
    constexpr pg::Statement statement{"one", "SELECT 1"};
    int pid = 0;
    {
        pg::Session first(options);
        pid = first.backend_pid();
        first.exec(statement);
        first.memo("note") = "old";
        first.run("SET search_path = nowhere; SET TimeZone = 'Asia/Tokyo'");
        first.run("CREATE TEMP TABLE left_over (); SELECT pg_advisory_lock(1)");
    }
    CHECK(database.connect().run("SELECT pg_try_advisory_lock(1)")[0].boolean(0));
    pg::Session second(options);
    CHECK(second.backend_pid() == pid);
    CHECK(second.exec(statement)[0].integer(0) == 1);
    CHECK(second.memo("note").empty());
    CHECK(second.run("SHOW search_path")[0].text(0) == "\"$user\", public");
    CHECK(second.run("SHOW TimeZone")[0].text(0) == "UTC");
    CHECK(second.run("SELECT to_regclass('left_over')")[0].is_null(0));
}

TEST_CASE_METHOD(ReuseFixture, "A session gets the settings that its database has by now") {
    CHECK(next_value("SHOW default_transaction_read_only") == "off");
    database.connect().run(
        fmt::format("ALTER DATABASE {} SET default_transaction_read_only = on", database.name())
    );
    CHECK(next_value("SHOW default_transaction_read_only") == "on");
}

TEST_CASE_METHOD(ReuseFixture, "A connection is not reused if that could be noticed") {
    int pid = 0;
    {
        pg::Session first(options);
        pid = first.backend_pid();
        SECTION("its transaction is open") {
            first.run("BEGIN");
        }
        SECTION("a cancel request may be under way") {
            first.cancel();
        }
        SECTION("the next session has other variables") {
            options.variables["app.vat"] = "19";
        }
        SECTION("the next session has another name") {
            options.application_name = "other";
        }
    }
    CHECK(next_pid() != pid);
}

TEST_CASE_METHOD(ReuseFixture, "An idle connection that was ended is replaced") {
    const int pid = next_pid();
    database.connect().query("SELECT pg_terminate_backend($1, 60000)", pid);
    CHECK(next_pid() != pid);
}

TEST_CASE_METHOD(ReuseFixture, "A connection that has been idle for too long is not used") {
    idle = std::make_shared<pg::IdleConnections>(std::chrono::milliseconds(0));
    options.idle = idle;
    const int pid = next_pid();
    CHECK(next_pid() != pid);
}

TEST_CASE_METHOD(ReuseFixture, "The number of idle connections is limited") {
    std::set<int> pids;
    for (int round = 0; round < 2; ++round) {
        std::list<pg::Session> sessions;
        while (sessions.size() <= pg::IdleConnections::max_connections) {
            pids.insert(sessions.emplace_back(options).backend_pid());
        }
    }
    CHECK(pids.size() == pg::IdleConnections::max_connections + 2);
}

TEST_CASE_METHOD(ReuseFixture, "A new connection takes the place of an idle one") {
    const int pid = next_pid();
    pg::ConnectOptions other = options;
    other.application_name = "other";
    const pg::Session session(other);
    CHECK(next_pid() != pid);
}

}  // namespace tapline::test
