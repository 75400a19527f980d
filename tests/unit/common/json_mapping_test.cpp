#include "common/json_mapping.hpp"

#include <catch2/catch.hpp>

#include "common/json_text.hpp"

namespace json_mapping_test {

struct Keg {
    int volume_ml = 50;
    std::optional<bool> open;
};

struct Tap {
    std::optional<Keg> keg;
};

TAPLINE_JSON_WITH_DEFAULTS(Keg, volume_ml, open)
TAPLINE_JSON(Tap, keg)

TEST_CASE("JSON mapping preserves member order and nulls", "[json]") {
    for (const std::string text :
         {R"({"keg":null})",
          R"({"keg":{"volume_ml":1,"open":null}})",
          R"({"keg":{"volume_ml":0,"open":false}})"}) {
        const nlohmann::ordered_json written = tapline::parse_json(text).get<Tap>();
        CHECK(tapline::json_text(written) == text);
    }
}

TEST_CASE("JSON mapping accepts a missing member only where defaults are declared", "[json]") {
    const auto unknown = tapline::parse_json(R"({"later":1})");
    CHECK(unknown.get<Keg>().volume_ml == 50);
    CHECK_THROWS_AS(unknown.get<Tap>(), nlohmann::json::out_of_range);
    CHECK_THROWS_AS(
        tapline::parse_json(R"({"open":"yes"})").get<Keg>(), nlohmann::json::type_error
    );
}

}  // namespace json_mapping_test
