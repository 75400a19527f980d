// What the plan of a key conversion reads from functions and from names.
#include "central/schema/rekey/key_usage.hpp"

#include <catch2/catch.hpp>

#include "central/schema/rekey/survey.hpp"

namespace tapline::rekey {

namespace {

KeyTable drinks_table() {
    return {{"public", "drinks"}, {"id", "guest_id"}, true, false, {"inserted"}};
}

KeyUsage usage_of_block(const std::string& code, const Names& result_types = {}) {
    const std::string body = "DECLARE a int; b int; r record; BEGIN " + code + "; END";
    const std::string definition =
        "CREATE FUNCTION f() RETURNS SETOF record LANGUAGE plpgsql AS $$" + body + "$$";
    return key_usage({"plpgsql", definition, body, result_types}, drinks_table());
}

TEST_CASE("KeyUsage.AStarThatIsMatchedByPositionIsFound") {
    for (const char* code :
         {"INSERT INTO archive SELECT * FROM drinks",
          "INSERT INTO archive (x, y) SELECT now(), d.* FROM kegs k JOIN public.drinks d ON true",
          "WITH m AS (DELETE FROM drinks RETURNING *) INSERT INTO archive SELECT * FROM m",
          "INSERT INTO archive SELECT * FROM (TABLE drinks) s",
          "INSERT INTO archive VALUES (NEW.*)",
          "INSERT INTO archive SELECT (OLD).*",
          "INSERT INTO archive SELECT * FROM inserted",
          "FOR r IN SELECT * FROM drinks LOOP INSERT INTO archive SELECT r.*; END LOOP",
          "PERFORM * FROM archive UNION ALL SELECT * FROM drinks",
          "SELECT * INTO a, b FROM drinks",
          "FOR a, b IN SELECT * FROM drinks LOOP END LOOP",
          "r := ROW(1, 2)::drinks"}) {
        INFO(code);
        CHECK(usage_of_block(code).uses_row_by_position);
    }
}

TEST_CASE("KeyUsage.OtherStarsAreHarmless") {
    for (const char* code :
         {"INSERT INTO archive SELECT count(*), 2 * 3 FROM drinks",
          "INSERT INTO archive SELECT k.* FROM kegs k JOIN drinks d ON true",
          "INSERT INTO archive SELECT * FROM kegs WHERE EXISTS (SELECT * FROM drinks)",
          "INSERT INTO archive SELECT * FROM (SELECT ml FROM drinks) s",
          "INSERT INTO archive SELECT * FROM other.drinks",
          "INSERT INTO archive VALUES (to_jsonb(NEW.*))",
          "WITH RECURSIVE m AS (SELECT 1 UNION TABLE m) INSERT INTO archive TABLE m",
          "SELECT * INTO r FROM drinks",
          "NULL /* INSERT INTO archive SELECT * FROM drinks */"}) {
        INFO(code);
        const KeyUsage usage = usage_of_block(code);
        CHECK_FALSE(usage.is_opaque);
        CHECK_FALSE(usage.uses_row_by_position);
    }
}

TEST_CASE("KeyUsage.AResultIsNarrowOnlyWhereTheKeyIs") {
    const std::string code = "RETURN QUERY SELECT ml, guest_id FROM drinks";
    CHECK(usage_of_block(code, {"bigint", "integer"}).returns_key_as_integer);
    CHECK_FALSE(usage_of_block(code, {"integer", "bigint"}).returns_key_as_integer);
}

TEST_CASE("KeyUsage.OnlyKeysWithoutACastCountAsArguments") {
    const auto arguments =
        usage_of_block("PERFORM g(d.id::int, k.id, NEW.id, who => d.guest_id) FROM drinks d, kegs k"
        )
            .arguments;
    REQUIRE(arguments.size() == 2);
    CHECK(arguments[0].position == 3);
    CHECK(arguments[1].parameter == "who");
}

TEST_CASE("KeyUsage.SortingAndComparingRelyOnTheOrderOfKeys") {
    const auto orders = [](const char* query) {
        return key_usage_of_query(query, drinks_table()).orders_by_key;
    };
    CHECK(orders("SELECT ml FROM drinks ORDER BY id DESC"));
    CHECK(orders("SELECT max(d.id) FROM drinks d"));
    CHECK(orders("SELECT ml FROM drinks WHERE id > $1"));
    CHECK_FALSE(orders("SELECT max(ml) FROM drinks d, kegs k WHERE d.id = 1 ORDER BY k.id"));
}

TEST_CASE("Rekey.ReferencesAreRecognizedInTheUsualSpellings") {
    const Conversion conversion{
        "rekey1", "bigint", {{1, "public.guests", 1, {{"id", "id_big", 1}}, {}, true}}};
    const auto is_listed = [&conversion](const char* name, const char* type) {
        return reference_by_name(conversion, "public.vouchers", {name, type}).has_value();
    };
    for (const char* name : {"guest", "guestid", "buyer_id", "\"buyerId\"", "\"BuyerID\""}) {
        INFO(name);
        CHECK(is_listed(name, "integer"));
    }
    CHECK(is_listed("guest_ids", "integer[]"));
    CHECK_FALSE(is_listed("paid", "integer"));
    CHECK_FALSE(is_listed("voucher_id", "integer"));
    CHECK_FALSE(is_listed("guest_id", "bigint"));
}

}  // namespace

}  // namespace tapline::rekey
