#include "central/schema/catalog/maintenance.hpp"

#include <catch2/catch.hpp>

#include "central/schema/catalog/compare.hpp"

namespace tapline::catalog {

namespace {

constexpr const char* january = "FOR VALUES FROM ('2026-01-01') TO ('2026-02-01')";

Catalog with_t(Objects objects) {
    objects["table t"] = {{{"owner", "@owner"}, {"partition key", "RANGE (at)"}}, "", "", "public"};
    return {15, {}, std::move(objects)};
}

Object part(const char* bound, const char* of = "public.t", const char* owner = "@owner") {
    return {{{"owner", owner}, {"partition of", of}, {"partition bound", bound}}, "", "", "public"};
}

std::size_t differences(Catalog expected, Catalog found) {
    ignore_maintenance(expected, found);
    return compare(expected, found).size();
}

}  // namespace

TEST_CASE("Rotated partitions of a known table are not drift", "[maintenance]") {
    const Catalog none = with_t({});
    const Catalog some = with_t(
        {{"table t1", part(january)},
         {"table t1 column at", {{{"type", "date"}}, "table t1", "", "public"}},
         {"table t1a", part("FOR VALUES IN (1)", "public.t1")}}
    );
    CHECK(differences(none, some) == 0);
    CHECK(differences(some, none) == 0);
    for (const Object& other :
         {part("DEFAULT"),
          part("FOR VALUES WITH (modulus 4, remainder 0)"),
          part(january, "public.t", "job"),
          part(january, "public.other")}) {
        CHECK(differences(none, with_t({{"table t1", other}})) == 1);
        CHECK(differences(with_t({{"table t1", other}}), none) == 1);
    }
}

TEST_CASE("Populating a materialized view is not drift but emptying it is", "[maintenance]") {
    const Catalog filled = with_t({{"materialized view v", {}}});
    const Catalog empty =
        with_t({{"materialized view v", {{{"populated", "no"}}, "", "", "public"}}});
    CHECK(differences(empty, filled) == 0);
    CHECK(differences(filled, empty) == 1);
}

TEST_CASE("Extension versions and CLUSTER are not drift", "[maintenance]") {
    const auto made = [](const char* version, Attributes index) {
        return with_t(
            {{"extension x", {{{"version", version}, {"schema", "public"}}, "", "", ""}},
             {"index i", {std::move(index), "table t", "", "public"}}}
        );
    };
    CHECK(differences(made("1", {}), made("2", {{"clustered", "yes"}})) == 0);
    CHECK(differences(made("1", {}), made("1", {{"valid", "no"}})) == 1);
}

TEST_CASE("An equivalent default is not drift", "[maintenance]") {
    const auto made = [](const char* type, const char* value) {
        return with_t(
            {{"table t column x", {{{"type", type}, {"default", value}}, "table t", "", "public"}}}
        );
    };
    CHECK(differences(made("text", "'x'::text"), made("text", "'x'::character varying")) == 0);
    CHECK(differences(made("text", "'x'::text"), made("text", "'y'::text")) == 1);
    CHECK(differences(made("bigint", "0"), made("numeric", "0.0")) == 1);
}

}  // namespace tapline::catalog
