// A database with one of everything, drafted from nothing.
#include <algorithm>
#include <fstream>
#include <sstream>

#include <catch2/catch.hpp>

#include "common/strings.hpp"
#include "tests/pg/schema/autogenerate/lab.hpp"
#include "tests/support/pg_cluster.hpp"

namespace tapline::test {

TEST_CASE("Draft.OfOneOfEverythingProposesOnlyWhatItCannotWrite") {
    PgCluster::shared().connect("postgres").run("CREATE ROLE cat_alice; CREATE ROLE cat_bob");
    std::ifstream file(TAPLINE_RICH_SCHEMA, std::ios::binary);
    std::ostringstream schema;
    schema << file.rdbuf();
    const Drafted drafted = draft_of("SELECT 1;", schema.str(), Proposals::accept);
    INFO(joined(drafted.decide, "\n"));
    CHECK_FALSE(drafted.proven);
    std::vector<std::string> proposed = drafted.proposed;
    std::sort(proposed.begin(), proposed.end());
    proposed.erase(std::unique(proposed.begin(), proposed.end()), proposed.end());
    const std::vector<std::string> by_hand{
        "conversion my_conversion",
        "function of access method function 1 (integer, integer) of backwards USING btree",
        "index guest_backwards_idx",  // stands on the operator class
        "operator class backwards USING btree",
        "operator family backwards USING btree",
        "operator of access method operator 1 (integer, integer) of backwards USING btree",
        "operator of access method operator 2 (integer, integer) of backwards USING btree",
        "operator of access method operator 3 (integer, integer) of backwards USING btree",
        "operator of access method operator 4 (integer, integer) of backwards USING btree",
        "operator of access method operator 5 (integer, integer) of backwards USING btree",
        "text search configuration beer",
        "user mapping for cat_alice server far",
    };
    CHECK(proposed == by_hand);
}

}  // namespace tapline::test
