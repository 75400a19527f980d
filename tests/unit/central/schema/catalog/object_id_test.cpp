#include "central/schema/catalog/object_id.hpp"

#include <catch2/catch.hpp>

namespace tapline::catalog {

TEST_CASE("An id gives the parts of its text", "[object_id]") {
    const ObjectId column = R"(materialized view "my shop"."a.b" column "x ""y""")";
    CHECK(column.kind() == "materialized view");
    CHECK(column.schema() == "my shop");
    CHECK(column.name() == "a.b");
    CHECK(column.part_kind() == "column");
    CHECK(column.part() == R"(x "y")");
    CHECK(column.whole().text() == R"(materialized view "my shop"."a.b")");

    const ObjectId trigger = "trigger audit on order";
    CHECK(trigger.kind().empty());
    CHECK(trigger.part() == "audit");
    CHECK(trigger.sql() == R"(public."order")");

    CHECK(ObjectId("function shop.price(integer, text)").arguments() == "integer, text");
    CHECK(ObjectId("extension citext").sql() == "citext");
}

TEST_CASE("An id of an unknown kind keeps its text", "[object_id]") {
    const ObjectId cast = "cast (mood AS text)";
    CHECK(cast.kind() == "cast");
    CHECK(cast.rest() == "(mood AS text)");
    CHECK(ObjectId("table").rest().empty());
    CHECK(ObjectId("tablespace fast").kind() == "tablespace");
    CHECK(ObjectId().empty());
}

TEST_CASE("Ids are ordered and found by their text", "[object_id]") {
    const ObjectIds ids{"table b", "table a column x", "table a"};
    CHECK(ids.begin()->text() == "table a");
    CHECK(ids.contains(std::string("table b")));
    CHECK_FALSE(ids.contains(std::string_view("table")));
}

}  // namespace tapline::catalog
