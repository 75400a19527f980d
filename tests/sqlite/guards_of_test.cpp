// tapline's own triggers, read from the revisions: also from those of releases to come.
#include <catch2/catch.hpp>

#include "agent/journal/schema/known_shapes.hpp"
#include "agent/journal/schema/repair/own_objects.hpp"
#include "agent/journal/schema/sql/create_parts.hpp"

using namespace tapline;

TEST_CASE("the guards of each revision are the triggers that it leaves") {
    for (const auto& id : journal::journal_lineage().with_descendants({"j0001"})) {
        journal::ObjectMap expected;
        for (const auto& [name, sql] : journal::expected_objects(id)) {
            if (name.starts_with("trigger ")) {
                expected.emplace(name, sql);
            }
        }
        journal::ObjectMap found;
        for (const auto& [name, sql] : journal::guards_of(id)) {
            found.emplace("trigger " + name, journal::normal_sql(sql));
        }
        CHECK(found.size() >= 4);
        CHECK(found == expected);
    }
}
