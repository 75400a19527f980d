// An address of central in one spelling, so that two of them can be compared.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace tapline::trust {

struct Address {
    std::string host;  ///< lower case, without brackets
    std::string url;   ///< "https://HOST:PORT"
};

/// Returns nullopt for anything but "https://HOST[:PORT][/]".
[[nodiscard]] std::optional<Address> parse_address(std::string_view url);

/// Puts an IPv6 address into brackets.
[[nodiscard]] std::string https_url(const std::string& host, int port);

}  // namespace tapline::trust
