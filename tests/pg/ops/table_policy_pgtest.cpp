#include <algorithm>

#include <catch2/catch.hpp>

#include "central/db/pg/texts.hpp"
#include "central/ops/rollback/carry_access.hpp"
#include "central/ops/rollback/carry_sequences.hpp"
#include "central/ops/rollback/table_policy.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

TEST_CASE("Each of tapline's tables has exactly one policy for a restore", "[restore]") {
    const TestDatabase database;
    pg::Session session = database.connect();
    std::vector<std::string> listed;
    for (const change::TablePolicy& policy : change::table_policies()) {
        listed.emplace_back(policy.table);
    }
    // The runner creates the last two only when it needs them.
    auto tables = pg::first_column(session.run(R"sql(
SELECT 'tapline.' || tablename FROM pg_tables WHERE schemaname = 'tapline'
UNION VALUES ('tapline.revision_progress'), ('tapline.accepted_difference')
)sql"));
    std::ranges::sort(listed);
    std::ranges::sort(tables);
    CHECK(listed == tables);
}

TEST_CASE("A restored sequence repeats no number", "[restore]") {
    const TestDatabase live_database(TestDatabase::Schema::empty);
    const TestDatabase copy_database(TestDatabase::Schema::empty);
    pg::Session live = live_database.connect();
    pg::Session copy = copy_database.connect();
    for (pg::Session* session : {&live, &copy}) {
        session->run(R"sql(
CREATE SEQUENCE "Once {}"; CREATE SEQUENCE unused; CREATE SEQUENCE falling INCREMENT -1; CREATE SEQUENCE rewound;
CREATE SEQUENCE ring MAXVALUE 9 CYCLE; CREATE SEQUENCE widened AS smallint; CREATE TABLE sale (id serial);
SELECT setval('rewound', 50), setval('ring', 8)
)sql");
    }
    live.run(R"sql(
ALTER SEQUENCE sale_id_seq RENAME TO renamed; ALTER SEQUENCE rewound RESTART; ALTER SEQUENCE widened AS bigint;
SELECT nextval('"Once {}"'), setval('falling', -5), setval('ring', 3), setval('renamed', 20), setval('widened', 99999)
)sql");
    change::carry_sequences(live, copy);
    const auto next = pg::first_column(copy.run(R"sql(
SELECT nextval(s) FROM unnest(ARRAY['"Once {}"', 'unused', 'falling', 'rewound', 'ring', 'sale_id_seq', 'widened']) s
)sql"));
    CHECK(next == std::vector<std::string>{"2", "1", "-6", "51", "4", "21", "1"});
}

TEST_CASE("A restore stops if maintainers changed after they were carried", "[restore]") {
    const TestDatabase live_database;
    const TestDatabase copy_database;
    pg::Session live = live_database.connect();
    pg::Session copy = copy_database.connect();
    live.run("SELECT tapline.add_maintainer(session_user, 'test')");
    CHECK_THROWS_WITH(change::require_access_carried(live, copy), Catch::Contains("maintainers"));
    change::carry_access(live, copy);
    CHECK_NOTHROW(change::require_access_carried(live, copy));
}

}  // namespace tapline::test
