// check_each() proves for every kind of change that it alters the fingerprint.
#include <catch2/catch.hpp>
#include <fmt/format.h>

#include "central/db/pg/drop_database.hpp"
#include "central/schema/catalog/cache.hpp"
#include "central/schema/catalog/read.hpp"
#include "central/schema/catalog/scratch.hpp"
#include "common/error.hpp"
#include "tests/pg/schema/catalog/rich.hpp"

namespace tapline::test {

TEST_CASE("Rows, statistics and other databases leave the fingerprint as it is") {
    const TestDatabase database(TestDatabase::Schema::empty);
    pg::Session session = database.connect();
    session.run("CREATE TABLE t (id int PRIMARY KEY)");
    const std::string before = catalog::read_fingerprint(session);
    REQUIRE_FALSE(before.empty());
    session.run("INSERT INTO t VALUES (1); ANALYZE t");
    const TestDatabase other(TestDatabase::Schema::empty);
    CHECK(catalog::read_fingerprint(session) == before);
}

TEST_CASE("A mere owner drops a database while a session that it may not end is leaving") {
    const TestDatabase home(TestDatabase::Schema::empty);
    const TestDatabase copy(TestDatabase::Schema::empty);
    pg::Session session = home.connect();
    session.run(
        fmt::format("CREATE ROLE {0}; ALTER DATABASE {0} OWNER TO {0}; SET ROLE {0}", copy.name())
    );
    pg::Session superuser = copy.connect();
    superuser.run("SET idle_session_timeout = '2s'");
    pg::drop_database(session, copy.name());
    CHECK(session.query("SELECT FROM pg_database WHERE datname = $1", copy.name()).empty());
}

TEST_CASE("A schema with an invalid index has no fingerprint") {
    const TestDatabase database(TestDatabase::Schema::empty);
    pg::Session session = database.connect();
    session.run("CREATE TABLE t AS SELECT 1 AS id FROM generate_series(1, 2)");
    CHECK_THROWS_AS(session.run("CREATE UNIQUE INDEX CONCURRENTLY ON t (id)"), Error);
    CHECK(catalog::read_fingerprint(session).empty());
}

TEST_CASE("An ordinary role's cached schema follows every change") {
    const TestDatabase database;
    pg::Session admin = database.connect();
    admin.run(
        "CREATE ROLE cache_reader; CREATE ROLE cache_till; GRANT USAGE ON SCHEMA tapline TO "
        "cache_reader; GRANT SELECT ON ALL TABLES IN SCHEMA tapline TO cache_reader"
    );
    const pg::ConnectOptions connect{.url = database.url(), .role = "cache_reader"};
    catalog::Cache cache;
    catalog::Catalog before = catalog::read_cached_catalog(connect, &cache);
    for (const char* change :
         {"GRANT SELECT ON pours TO cache_till",
          "ALTER ROLE cache_till RENAME TO cache_app",
          "INSERT INTO tapline.maintainer (role, added_person) VALUES ('cache_app', 'test')"}) {
        INFO(change);
        admin.run(change);
        const catalog::Catalog after = catalog::read_cached_catalog(connect, &cache);
        CHECK_FALSE(catalog::compare(before, after).empty());
        before = after;
    }
}

TEST_CASE("The cache forgets the entry that was used longest ago") {
    catalog::Cache cache;
    int made = 0;
    const auto find = [&](const std::string& key) {
        const auto make = [&made] { return catalog::Catalog{++made, {}, {}}; };
        return cache.find_or_make(key, make).server_major;
    };
    CHECK(find("") != find(""));
    const int first = find("first");
    const int second = find("second");
    for (std::size_t i = 1; i < catalog::Cache::max_entries; ++i) {
        CHECK(find("first") == first);
        find(std::to_string(i));
    }
    CHECK(find("first") == first);
    CHECK(find("second") != second);
}

TEST_CASE("An expected schema is only shared between databases with equal settings") {
    const TestDatabase one(TestDatabase::Schema::empty);
    const TestDatabase other(TestDatabase::Schema::empty);
    const std::string origin = catalog::describe_scratch_origin({.url = one.url()});
    CHECK(catalog::describe_scratch_origin({.url = other.url()}) == origin);
    other.connect().run(fmt::format("ALTER DATABASE {} SET search_path = shop", other.name()));
    CHECK(catalog::describe_scratch_origin({.url = other.url()}) != origin);
}

}  // namespace tapline::test
