#include "agent/sync/link/proxy.hpp"

#include <map>

#include <catch2/catch.hpp>

#include "common/error.hpp"

namespace {

using ProxyVariables = std::map<std::string, std::string>;

/// "HOST PORT AUTHORIZATION", or "direct".
std::string chosen_proxy(
    const ProxyVariables& variables,
    const std::string& host = "central.example",
    const std::optional<std::string>& setting = std::nullopt
) {
    const auto settings = tapline::sync::read_proxy_settings(setting, [&](const std::string& name) {
        return variables.contains(name) ? std::optional(variables.at(name)) : std::nullopt;
    });
    const auto proxy = tapline::sync::choose_proxy(settings, host);
    return proxy ? proxy->host + " " + proxy->port + " " + proxy->authorization : "direct";
}

}  // namespace

TEST_CASE("Proxy: the setting comes first, then the variables in curl's order") {
    CHECK(chosen_proxy({{"http_proxy", "a:1"}}) == "direct");
    CHECK(chosen_proxy({{"https_proxy", "a:1"}, {"HTTPS_PROXY", "b:2"}}) == "a 1 ");
    CHECK(chosen_proxy({{"all_proxy", "a:1"}, {"HTTPS_PROXY", "b:2"}}) == "b 2 ");
    CHECK(chosen_proxy({{"all_proxy", "socks5://a:1"}}) == "direct");
    CHECK(chosen_proxy({{"https_proxy", "a:1"}}, "central", "b:2") == "b 2 ");
    CHECK(chosen_proxy({{"https_proxy", "a:1"}}, "central", "") == "direct");
}

TEST_CASE("Proxy: a URL may omit scheme and port, and its login is percent-decoded") {
    const auto parsed = [](const char* url) { return chosen_proxy({{"https_proxy", url}}); };
    CHECK(parsed("proxy") == "proxy 1080 ");
    CHECK(parsed("HTTP://proxy:80/") == "proxy 80 ");
    CHECK(parsed("http://[::1]") == "::1 1080 ");
    CHECK(parsed("http://[::1]:3128") == "::1 3128 ");
    // The example of RFC 7617.
    CHECK(parsed("Aladdin:open%20sesame@p:1") == "p 1 Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ==");
    CHECK(parsed("http://a@p:1") == "p 1 Basic YTo=");
    CHECK(parsed("http://a:%@p:1") == "p 1 Basic YTol");
}

TEST_CASE("Proxy: no_proxy matches whole labels and networks") {
    const auto direct = [](const char* no_proxy, const char* host) {
        return chosen_proxy({{"https_proxy", "p"}, {"no_proxy", no_proxy}}, host) == "direct";
    };
    CHECK(direct("other, Bar.Example", "central.bar.example"));
    CHECK(direct(".bar.example", "bar.example."));
    CHECK_FALSE(direct("bar.example,,", "crowbar.example"));
    CHECK(direct("192.0.2.0/25", "192.0.2.127"));
    CHECK_FALSE(direct("192.0.2.0/25", "192.0.2.128"));
    CHECK_FALSE(direct("192.0.2.1/33,2.1,::/0", "192.0.2.1"));
    CHECK(direct("2001:db8::/32", "2001:DB8:1::5"));
}

TEST_CASE("Proxy: a bad URL is refused without showing its password") {
    const auto url = GENERATE(
        as<std::string>{}, "socks5://u:hunter2@p", "u:hunter2@p:0", "u:hunter2", "u:hunter2:8080"
    );
    const bool is_setting = GENERATE(false, true);
    try {
        const auto setting = is_setting ? std::optional(url) : std::nullopt;
        const std::string accepted = chosen_proxy({{"https_proxy", url}}, "central", setting);
        FAIL(accepted);
    } catch (const tapline::Error& error) {
        CHECK(error.code() == "proxy_url");
        CHECK((error.kind() == tapline::ErrorKind::usage) == is_setting);
        CHECK_THAT(error.what() + error.hint(), !Catch::Contains("hunter2"));
    }
}
