#include "central/ingest/trust/address.hpp"

#include <fmt/format.h>

#include "common/parse_integer.hpp"
#include "common/strings.hpp"

namespace tapline::trust {

std::optional<Address> parse_address(std::string_view url) {
    constexpr std::size_t max_host_chars = 253;
    if (!take_prefix(url, "https://")) {
        return std::nullopt;
    }
    if (url.ends_with('/')) {
        url.remove_suffix(1);
    }
    std::uint16_t port = 443;
    // An IPv6 address may lack its brackets if the port follows.
    if (const auto colon = url.rfind(':'); colon != std::string_view::npos && !url.ends_with(']')) {
        port = parse_integer<std::uint16_t>(url.substr(colon + 1)).value_or(0);
        url = url.substr(0, colon);
    }
    if (url.starts_with('[') && url.ends_with(']')) {
        url = url.substr(1, url.size() - 2);
    }
    const std::string host = lower_case(url);
    const bool is_ipv6 = host.find(':') != std::string::npos;
    if (port == 0 || host.empty() || host.size() > max_host_chars || host.starts_with('.') ||
        host.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-_:") != std::string::npos ||
        (is_ipv6 && !is_ip_address(host))) {
        return std::nullopt;
    }
    return Address{host, fmt::format("https://{}:{}", is_ipv6 ? "[" + host + "]" : host, port)};
}

std::string https_url(const std::string& host, int port) {
    const bool is_ipv6 = host.find(':') != std::string::npos;
    return "https://" + (is_ipv6 ? '[' + host + ']' : host) + ':' + std::to_string(port);
}

}  // namespace tapline::trust
