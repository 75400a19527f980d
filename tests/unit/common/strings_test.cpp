#include "common/strings.hpp"

#include <cstdint>
#include <set>

#include <catch2/catch.hpp>

#include "common/parse_integer.hpp"

using namespace tapline;  // NOLINT(google-build-using-namespace): test file

TEST_CASE("Trimming keeps inner blanks and leaves nothing of a blank text") {
    CHECK(trimmed(" \ta b\r\n") == "a b");
    CHECK(trimmed(" \n").empty());
    CHECK(trimmed("\ta ", " ") == "\ta");
}

TEST_CASE("Splitting keeps empty parts, so joining gives the text back") {
    for (const std::string text : {"", ",", "a,,b", ",a,"}) {
        CHECK(joined(split_at(text, ','), ",") == text);
    }
    CHECK(split_at("a,,b", ',').size() == 3);
}

TEST_CASE("Any list of texts or whole numbers can be joined") {
    CHECK(joined(std::set<std::string_view>{"b", "a"}) == "a, b");
    CHECK(joined(std::vector<std::int64_t>{-1, 4'294'967'296}, ",") == "-1,4294967296");
    CHECK(joined(std::vector<int>{}).empty());
}

TEST_CASE("An integer must fill its text and fit its type") {
    CHECK(parse_integer("-2147483649") == -2'147'483'649);
    CHECK(parse_integer<int>("2147483647") == 2'147'483'647);
    for (const char* text : {"", " 1", "1 ", "+1", "1.0", "2147483648"}) {
        CHECK_FALSE(parse_integer<int>(text));
    }
}

TEST_CASE("A quoted name can't end its own quotes") {
    CHECK(quote_sql(R"(a"b'c)", '"') == R"("a""b'c")");
}

TEST_CASE("Changing the case leaves bytes outside ASCII alone") {
    CHECK(lower_case("BÄR@[Z") == "bÄr@[z");
    CHECK(upper_case("bär`{z") == "BäR`{Z");
}

TEST_CASE("A list is cut only past its limit, and says how much is left out") {
    CHECK(first_few({"a", "b"}, 2) == "a, b");
    CHECK(first_few({"a", "b", "c"}, 2) == "a, b and 1 more");
    CHECK(first_few({"a", "b", "c"}, 1, "; ") == "a; and 2 more");
}

TEST_CASE("A text is never cut inside a character") {
    CHECK(utf8_prefix("aяя", 4) == "aя");
    CHECK(utf8_prefix("aяя", 5) == "aяя");
    CHECK(utf8_prefix("я", 1).empty());
}

TEST_CASE("A character's number becomes an offset in bytes") {
    CHECK(utf8_offset("aяb", 0) == 0);
    CHECK(utf8_offset("aяb", 1) == 0);
    CHECK(utf8_offset("aяb", 3) == 3);
    CHECK(utf8_offset("aяb", 9) == 4);
    CHECK(utf8_offset("", 2) == 0);
}
