#include "common/net/url.hpp"

#include <catch2/catch.hpp>

TEST_CASE("A URL is split even where RFC 3986 forbids it", "[url]") {
    const auto parts = tapline::split_url("https://bob:p@ss%@[fe80::1%eth0]:8443/a|b?c=@");
    CHECK(parts.authority == "bob:p@ss%@[fe80::1%eth0]:8443");
    CHECK(parts.server == "[fe80::1%eth0]:8443");
    CHECK(parts.host == "fe80::1%eth0");
    CHECK(parts.port == "8443");
    CHECK(parts.rest == "/a|b?c=@");
    CHECK(tapline::split_url("bücher.example#x").host == "bücher.example");
    CHECK(tapline::split_url("http://::1:8000").host == "::1");
    CHECK(tapline::split_url("http://hub:").port.has_value());
    CHECK_FALSE(tapline::split_url("http://[::1]").port.has_value());
}

TEST_CASE("Percent-encoding keeps the characters that the caller names", "[url]") {
    CHECK(tapline::percent_encoded("a~/ я%") == "a~%2F%20%D1%8F%25");
    CHECK(tapline::percent_encoded("a~/", "/") == "a%7E/");
    CHECK(tapline::percent_escaped("я 5%,\n", "\n") == "я 5%25,%0A");
    CHECK(tapline::url_encoded("a.b+c /") == "a.b%2bc%20%2f");
}

TEST_CASE("A lone % stays in a password, and is a mistake in a form", "[url]") {
    CHECK(tapline::percent_decoded("%%41+%4g%2540%") == "%A+%4g%40%");
    CHECK(tapline::url_decoded("1+%2b%D1%8F") == "1 +я");
    for (const char* wrong : {"%", "a%4", "%4g", "%-1"}) {
        CHECK_FALSE(tapline::url_decoded(wrong).has_value());
    }
}
