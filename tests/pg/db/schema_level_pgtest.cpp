#include <catch2/catch.hpp>

#include "central/db/level/schema_level.hpp"
#include "central/schema/revision/execute.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

TEST_CASE("Each feature appears with the revision that a refusal names", "[level]") {
    const TestDatabase database(TestDatabase::Schema::empty);
    const revision::LineageSet lineages = revision::load_lineages({});
    revision::RunOptions options;
    options.connect.url = database.url();
    pg::Session session = database.connect();
    const int count = static_cast<int>(level::Feature::stored_rules);
    for (int step = 0; step < count; ++step) {
        const std::string applied(level::revision_of(static_cast<level::Feature>(step)));
        revision::Runner(lineages, options).upgrade(applied);
        for (int number = 0; number < count; ++number) {
            const auto feature = static_cast<level::Feature>(number);
            CAPTURE(applied, number);
            CHECK(level::has(session, feature) == (level::revision_of(feature) <= applied));
        }
    }
}

}  // namespace tapline::test
