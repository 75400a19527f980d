// Chooses the HTTP proxy for central by curl's rules (docs/reference/network.md).
#pragma once

#include <optional>
#include <string>

#include "common/config.hpp"

namespace tapline::sync {

struct ProxySettings {
    std::string url;       ///< empty for direct connections; may hold a password, so never print it
    std::string no_proxy;  ///< hosts, domains and networks that are reached directly
    std::string source;    ///< the setting or variable that gave the URL
    bool operator==(const ProxySettings&) const = default;
};

struct Proxy {
    std::string host;  ///< without brackets
    std::string port;
    std::string authorization;  ///< the value of Proxy-Authorization, or empty
};

/// The `proxy` setting overrides https_proxy and all_proxy, also when it is empty. Throws
/// Error{usage, "proxy_url"} for a bad setting. A bad variable fails only in choose_proxy, so that
/// it doesn't break commands that need no network.
[[nodiscard]] ProxySettings read_proxy_settings(
    const std::optional<std::string>& setting, const Environment& environment
);

/// Returns nullopt if `host` is reached directly. Throws Error{unreachable, "proxy_url"}.
[[nodiscard]] std::optional<Proxy> choose_proxy(
    const ProxySettings& settings, const std::string& host
);

}  // namespace tapline::sync
