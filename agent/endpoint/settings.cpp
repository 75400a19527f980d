#include "agent/endpoint/settings.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "agent/sync/link/https_transport.hpp"
#include "common/config.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"

namespace tapline::endpoint {

namespace {

/// The URL is left out of the message, because it may contain a password.
[[noreturn]] void throw_bad_backend(const std::string& why) {
    throw Error(
        ErrorKind::usage,
        "backend_url",
        "the backend's address can't be used: " + why,
        "set `backend` to the tap's former SERVER_URL, such as http://hub:8000"
    );
}

void set_listen_address(Settings& settings, const std::string& listen) {
    const auto parsed = sync::parse_origin("http://" + listen);
    const auto* address = std::get_if<sync::CentralAddress>(&parsed);
    if (address == nullptr || !sync::is_loopback(address->host) ||
        !listen.ends_with(":" + address->port)) {
        throw Error(
            ErrorKind::usage,
            "endpoint_listen",
            fmt::format("the endpoint can't listen on {}", printable(listen)),
            fmt::format("set `listen` to a loopback address and a port, such as {}", default_listen)
        );
    }
    settings.listen_ip = is_ip_address(address->host) ? address->host : "127.0.0.1";
    settings.listen_port = static_cast<std::uint16_t>(std::stoi(address->port));
}

}  // namespace

BackendUrl parse_backend_url(const std::string& url) {
    if (!url.starts_with("http://") && !url.starts_with("https://")) {
        throw_bad_backend("it must start with http:// or https://");
    }
    const auto forbidden = [](unsigned char c) { return c <= ' ' || c == '?' || c == '#'; };
    if (std::any_of(url.begin(), url.end(), forbidden)) {
        throw_bad_backend("it must not contain spaces, a query or a fragment");
    }
    const std::size_t host_at = url.find("//") + 2;
    const std::size_t path_at = std::min(url.find('/', host_at), url.size());
    const auto parsed = sync::parse_origin(url.substr(0, path_at));
    if (const auto* why = std::get_if<std::string>(&parsed)) {
        throw_bad_backend(*why);
    }
    const auto& origin = std::get<sync::CentralAddress>(parsed);
    std::string prefix = url.substr(path_at);
    prefix.erase(prefix.find_last_not_of('/') + 1);
    return {
        url, origin.tls, origin.host, origin.port, url.substr(host_at, path_at - host_at), prefix};
}

Settings load_settings(const Flags& flags) {
    const std::string path = flags.config.empty() ? std::string(default_config_path) : flags.config;
    ConfigFile file = ConfigFile::read(path, !flags.config.empty());
    const auto flag_or = [](const auto& flag, const auto& fallback) {
        return flag.empty() ? fallback : flag;
    };
    const auto backend = flag_or(flags.backend, file.text("backend").value_or(""));
    const auto journals = flag_or(flags.journals, file.texts("journals"));
    const auto listen =
        flag_or(flags.listen, file.text("listen").value_or(std::string(default_listen)));
    Settings settings;
    settings.refresh_screens =
        file.boolean("refresh_screens").value_or(false) || flags.refresh_screens;
    settings.backend_fallback =
        file.boolean("backend_fallback").value_or(true) && !flags.no_backend_fallback;
    file.finish();
    if (backend.empty() || journals.empty() || has_item(journals, "")) {
        throw Error(
            ErrorKind::usage,
            "endpoint_not_configured",
            fmt::format("the endpoint needs `backend` and `journals` in {}", path),
            "run `tapline-agent journal handover FILE`, or pass --backend and --journal"
        );
    }
    settings.backend = parse_backend_url(backend);
    set_listen_address(settings, listen);
    const bool same_host =
        settings.backend.host == settings.listen_ip || settings.backend.host == "localhost";
    if (same_host && std::stoi(settings.backend.port) == settings.listen_port) {
        throw_bad_backend("it is the endpoint's own address");
    }
    for (const auto& journal : journals) {
        auto absolute = std::filesystem::absolute(journal).lexically_normal();
        if (!has_item(settings.journals, absolute)) {
            settings.journals.push_back(std::move(absolute));
        }
    }
    return settings;
}

}  // namespace tapline::endpoint
