#include "agent/sync/link/proxy.hpp"

#include <algorithm>
#include <vector>

#include <arpa/inet.h>

#include "agent/sync/link/https_transport.hpp"
#include "common/error.hpp"
#include "common/net/url.hpp"
#include "common/parse_integer.hpp"
#include "common/strings.hpp"
#include "common/wire/wire_value.hpp"

namespace tapline::sync {

namespace {

constexpr const char* default_proxy_port = "1080";  // As in curl.

bool is_http_proxy(std::string_view url) {
    return url.find("://") == std::string_view::npos || lower_case(url).starts_with("http://");
}

/// The message quotes no part of the URL, because any part of a malformed one may be the password.
Error bad_proxy_url(ErrorKind kind, const ProxySettings& settings, const std::string& why) {
    return Error(
        kind,
        "proxy_url",
        "the proxy in " + settings.source + " can't be used: " + why,
        "set proxy = \"http://[USER:PASSWORD@]HOST:PORT\" in agent.toml, or proxy = \"\" for none"
    );
}

Proxy parse_proxy(const ProxySettings& settings, ErrorKind error_kind) {
    std::string_view rest = trimmed(settings.url);
    if (!is_http_proxy(rest)) {
        throw bad_proxy_url(error_kind, settings, "only http:// proxies are supported");
    }
    if (const auto scheme_end = rest.find("://"); scheme_end != std::string_view::npos) {
        rest.remove_prefix(scheme_end + 3);
    }
    Proxy proxy;
    if (const auto at = rest.rfind('@'); at != std::string_view::npos) {
        const std::string_view login = rest.substr(0, at);
        const char* const no_password = std::ranges::contains(login, ':') ? "" : ":";
        proxy.authorization = "Basic " + wire::base64_encode(percent_decoded(login) + no_password);
        rest.remove_prefix(at + 1);
    }
    rest = rest.substr(0, rest.find('/'));
    const auto address = parse_origin("http://" + std::string(rest));
    if (!address) {
        throw bad_proxy_url(error_kind, settings, address.error());
    }
    if (!rest.starts_with('[') && std::ranges::contains(address->host, ':')) {
        throw bad_proxy_url(error_kind, settings, "its host name contains a colon");
    }
    proxy.host = address->host;
    proxy.port = std::ranges::contains(rest, ':') && !rest.ends_with(']') ? address->port
                                                                          : default_proxy_port;
    return proxy;
}

/// Returns 4 or 16 bytes, or none if the text is no IP address.
std::vector<unsigned char> ip_address_bytes(const std::string& text) {
    const bool v6 = std::ranges::contains(text, ':');
    std::vector<unsigned char> bytes(v6 ? sizeof(in6_addr) : sizeof(in_addr));
    if (::inet_pton(v6 ? AF_INET6 : AF_INET, text.c_str(), bytes.data()) != 1) {
        bytes.clear();
    }
    return bytes;
}

/// `network` is "ADDRESS" or "ADDRESS/BITS".
bool is_in_network(const std::string& host, const std::string& network) {
    const auto parts = split_at(network, '/');
    const auto address = ip_address_bytes(host);
    const auto prefix = ip_address_bytes(parts.front());
    const std::size_t all_bits = address.size() * 8;
    const std::size_t bits =
        parts.size() == 1 ? all_bits : parse_integer<std::size_t>(parts[1]).value_or(all_bits);
    if (prefix.size() != address.size() || bits > all_bits) {
        return false;
    }
    for (std::size_t bit = 0; bit < bits; ++bit) {
        if (((address[bit / 8] ^ prefix[bit / 8]) & (0x80 >> (bit % 8))) != 0) {
            return false;
        }
    }
    return true;
}

bool is_in_domain(const std::string& host, const std::string& domain) {
    const auto dotted = [](const std::string& name) {
        return '.' + lower_case(trimmed(name, "."));
    };
    return dotted(host).ends_with(dotted(domain));
}

bool bypasses_proxy(std::string no_proxy, const std::string& host) {
    std::replace(no_proxy.begin(), no_proxy.end(), ' ', ',');
    const auto entries = split_at(no_proxy, ',');
    const auto matches = [&host](const std::string& entry) {
        return is_ip_address(host) ? is_in_network(host, entry) : is_in_domain(host, entry);
    };
    return no_proxy == "*" || std::any_of(entries.begin(), entries.end(), matches);
}

}  // namespace

ProxySettings read_proxy_settings(
    const std::optional<std::string>& setting, const Environment& environment
) {
    const auto variable = [&environment](const char* name) {
        return environment(name).value_or("");
    };
    const std::string no_proxy = variable(variable("no_proxy").empty() ? "NO_PROXY" : "no_proxy");
    if (setting) {
        ProxySettings settings{*setting, no_proxy, "the setting `proxy`"};
        if (!setting->empty()) {
            parse_proxy(settings, ErrorKind::usage);
        }
        return settings;
    }
    for (const char* name : {"https_proxy", "HTTPS_PROXY"}) {
        if (!variable(name).empty()) {
            return {variable(name), no_proxy, name};
        }
    }
    // These often name a SOCKS proxy that is meant for other programs.
    for (const char* name : {"all_proxy", "ALL_PROXY"}) {
        if (!variable(name).empty() && is_http_proxy(variable(name))) {
            return {variable(name), no_proxy, name};
        }
    }
    return {};
}

std::optional<Proxy> choose_proxy(const ProxySettings& settings, const std::string& host) {
    if (settings.url.empty() || bypasses_proxy(settings.no_proxy, host)) {
        return std::nullopt;
    }
    return parse_proxy(settings, ErrorKind::unreachable);
}

}  // namespace tapline::sync
