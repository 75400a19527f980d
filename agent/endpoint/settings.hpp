// The endpoint's settings, which have a file of their own.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

namespace tapline::endpoint {

inline constexpr std::string_view default_config_path = "/etc/tapline/endpoint.toml";
inline constexpr std::string_view default_listen = "127.0.0.1:8471";

struct BackendUrl {
    std::string text;  ///< as configured
    bool tls = false;
    std::string host;  ///< without brackets
    std::string port;
    std::string authority;    ///< the value of the Host header
    std::string path_prefix;  ///< empty, or a path without a trailing slash
};

/// Accepts "http[s]://HOST[:PORT][/PATH]". Throws Error{usage, "backend_url"}.
[[nodiscard]] BackendUrl parse_backend_url(const std::string& url);

/// The command line. An empty value leaves the setting to the file.
struct Flags {
    std::string config;
    std::string backend;
    std::string listen;
    std::vector<std::string> journals;
    bool refresh_screens = false;
    bool no_backend_fallback = false;
};

struct Settings {
    BackendUrl backend;
    std::string listen_ip;
    std::uint16_t listen_port = 0;
    std::vector<std::filesystem::path> journals;  ///< at least one
    bool refresh_screens = false;
    bool backend_fallback = true;
};

/// Throws Error{usage} with the code config, endpoint_not_configured, backend_url or
/// endpoint_listen.
[[nodiscard]] Settings load_settings(const Flags& flags);
[[nodiscard]] std::string settings_help();

}  // namespace tapline::endpoint
