#include "central/ingest/settle/booking/column_value.hpp"

#include <limits>

#include <catch2/catch.hpp>

namespace tapline::settle {

namespace {

struct Conversion {
    Value value;
    std::string json;  ///< empty: it doesn't fit
};

void check_conversions(bar::ColumnType::Kind kind, const std::vector<Conversion>& table) {
    for (const auto& [value, json] : table) {
        INFO(added_values_for_rules({{"value", value}}));
        CHECK(convert_value(value, kind).value_or("") == json);
    }
}

}  // namespace

TEST_CASE("an integer column takes whole numbers in any spelling") {
    check_conversions(
        bar::ColumnType::Kind::integer,
        {{std::int64_t{12}, "12"},
         {12.0, "12"},
         {Text{" 12 "}, "12"},
         {Text{"+12.0"}, "12"},
         {Text{"1e3"}, "1000"},
         {std::int64_t{INT32_MIN}, "-2147483648"},
         {std::int64_t{INT32_MAX} + 1, ""},
         {12.5, ""},
         {Text{""}, ""},
         {Text{"12 ml"}, ""},
         {Text{"nan"}, ""},
         {Blob{"12"}, ""},
         {std::numeric_limits<double>::infinity(), ""}}
    );
    check_conversions(
        bar::ColumnType::Kind::bigint,
        {{Text{"9223372036854775807"}, "9223372036854775807"}, {1e19, ""}}
    );
}

TEST_CASE("a boolean column takes numbers and words") {
    check_conversions(
        bar::ColumnType::Kind::boolean,
        {{std::int64_t{1}, "true"},
         {0.0, "false"},
         {Text{"True"}, "true"},
         {Text{"no"}, "false"},
         {std::int64_t{2}, ""},
         {Text{""}, ""}}
    );
}

TEST_CASE("a time is read as SQLite and common libraries write it, and is UTC without an offset") {
    const std::string noon = R"("2026-07-01T12:00:00.000000Z")";
    check_conversions(
        bar::ColumnType::Kind::time,
        {{Text{"2026-07-01 12:00:00"}, noon},
         {Text{"2026-07-01T12:00"}, noon},
         {Text{"2026-07-01T14:00:00+02:00"}, noon},
         {Text{"2026-07-01 14:00:00+02"}, noon},
         {Text{"2026-07-01 14:00:00 +0200 CEST"}, noon},
         {Text{"2026-07-01T14:00:00+02:00[Europe/Berlin]"}, noon},
         {std::int64_t{1'782'907'200}, noon},
         {std::int64_t{1'782'907'200'000}, noon},
         {Text{"1782907200000000000"}, noon},
         {2'461'223.0, noon},
         {1'782'907'200.25, R"("2026-07-01T12:00:00.250000Z")"},
         {Text{"2026-07-01"}, R"("2026-07-01T00:00:00.000000Z")"},
         {Text{"Wed, 01 Jul 2026 12:00:00 GMT"}, R"("Wed, 01 Jul 2026 12:00:00 GMT")"},
         {Text{"now"}, ""},
         {Text{"01/02/03"}, ""},
         {Text{"2026-07-01 12:00:00 CEST"}, ""},
         {Text{"2026-13-01"}, ""},
         {std::int64_t{0}, ""},
         {Text{""}, ""}}
    );
}

TEST_CASE("text must be valid, and a number finite") {
    check_conversions(
        bar::ColumnType::Kind::other,
        {{Text{"pint"}, R"("pint")"},
         {Text{"\xff"}, ""},
         {Text{std::string("a\0b", 3)}, ""},
         {Blob{"x"}, ""}}
    );
    check_conversions(
        bar::ColumnType::Kind::number,
        {{Text{"0.10"}, R"("0.10")"}, {0.5, "0.5"}, {Text{"Infinity"}, ""}, {Text{"0,5"}, ""}}
    );
}

}  // namespace tapline::settle
