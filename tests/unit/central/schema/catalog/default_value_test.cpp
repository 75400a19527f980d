#include "central/schema/catalog/default_value.hpp"

#include <catch2/catch.hpp>

namespace tapline::catalog {

namespace {

struct PairOfDefaults {
    const char* type;
    const char* a;
    const char* b;
};

}  // namespace

TEST_CASE("Defaults with the same value are equal", "[default_value]") {
    const PairOfDefaults pairs[] = {
        {"numeric(10,2)", "0", "0.00"},
        {"numeric", "'0'::numeric", "0.0"},
        {"numeric(10,2)", "'-1'::integer", "'-1.00'::numeric"},
        {"numeric(10,2)", "(5)::numeric", "05"},
        {"bigint", "0", "'0'::bigint"},
        {"text", "'x'::text", "'x'::character varying"},
        {"character varying(50)", "'it''s'::character varying", "'it''s'::text"},
        {"text", "now()", "CURRENT_TIMESTAMP"},
    };
    for (const PairOfDefaults& pair : pairs) {
        INFO(pair.type << ": " << pair.a << ", " << pair.b);
        CHECK(same_default(pair.type, pair.a, pair.b));
        CHECK(same_default(pair.type, pair.b, pair.a));
    }
}

TEST_CASE("Defaults with different values differ", "[default_value]") {
    const PairOfDefaults pairs[] = {
        {"numeric(10,2)", "0", "1"},
        {"numeric(10,2)", "0.5", "(0.5)::integer"},
        {"numeric(10,2)", "10", "1"},
        {"numeric(10,2)", "1", "'-1'::integer"},
        {"numeric(10,2)", "(1 + 1)", "2"},
        // A text keeps how a number was written, and a length cuts.
        {"text", "0", "0.00"},
        {"text", "'x'::text", "'X'::text"},
        {"text", "'xyz'::text", "'xyz'::character varying(2)"},
        {"text", "'x '::text", "'x '::bpchar"},
        {"text", "'a'::text", "('a'::text || 'b'::text)"},
        {"text", "''''::text", "''::text"},
        {"jsonb", "'{}'::jsonb", "'[]'::jsonb"},
        {"text", "", "'x'::text"},
    };
    for (const PairOfDefaults& pair : pairs) {
        INFO(pair.type << ": " << pair.a << ", " << pair.b);
        CHECK_FALSE(same_default(pair.type, pair.a, pair.b));
        CHECK_FALSE(same_default(pair.type, pair.b, pair.a));
    }
}

}  // namespace tapline::catalog
