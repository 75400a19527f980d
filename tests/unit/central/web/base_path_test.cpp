#include "central/web/text/base_path.hpp"

#include <catch2/catch.hpp>

#include "central/web/text/html.hpp"

namespace tapline::page {

TEST_CASE("BasePath.AcceptsOnlyPathsThatNeedNoEscaping") {
    for (const std::string path : {"", "/", "/taps", "/Bar-1/taps_2.0/"}) {
        CHECK(is_public_url("https://a.example:8443" + path));
    }
    for (const std::string path : {"//", "//a", "/a//", "/../a", "/a'", "/a;b", "/a b", "/a?b"}) {
        CHECK_FALSE(is_public_url("https://a.example" + path));
    }
    for (const char* url : {"a/b", "http://a/b", "https:///b", "https://A/b", "https://a:443/b"}) {
        CHECK_FALSE(is_public_url(url));
    }
    CHECK(url_origin("https://a:1/b/c/") == "https://a:1");
    CHECK(base_path("https://a:1/b/c/") == "/b/c");
    CHECK(base_path("https://a/").empty());
    CHECK(base_path("").empty());
}

TEST_CASE("BasePath.IsStrippedOnceAndOnlyAsAWholeSegment") {
    CHECK(strip_base_path("/bar", "/bar") == "/");
    CHECK(strip_base_path("/bar", "/bar?lang=de") == "/?lang=de");
    CHECK(strip_base_path("/bar", "/bars") == "/bars");
    CHECK(strip_base_path("/bars", "/bars/bars") == "/bars");
}

TEST_CASE("BasePath.ChangesNeitherUsersTextNorDownloads") {
    const std::string body = html("<a href='/x'>{}</a>", {" href='/y"}).markup();
    http::Response response;
    response.body = body;
    response.headers = {{"Content-Type", "text/csv"}};
    add_base_path("/taps", response);
    CHECK(response.body == body);
    response.headers = {{"Content-Type", "text/html"}};
    add_base_path("/taps", response);
    CHECK(response.body == "<a href='/taps/x'> href=&#39;/y</a>");
}

}  // namespace tapline::page
