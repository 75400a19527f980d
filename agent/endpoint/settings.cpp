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
    const auto address = sync::parse_origin("http://" + listen);
    if (!address || !sync::is_loopback(address->host) || !listen.ends_with(":" + address->port)) {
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

struct FileSettings {
    std::string backend;
    std::vector<std::string> journals;
    std::string listen{default_listen};
    bool refresh_screens = false;
    bool backend_fallback = true;
};

FileSettings read_file_settings(ConfigFile& file) {
    FileSettings read;
    file.load(
        {"backend",
         "The backend's URL, which is kept in step with the one in the tap's settings. With https, "
         "the system must trust "
         "its certificate."},
        read.backend
    );
    file.load(
        {"journals",
         "The journals of the taps that use the endpoint. All these files must belong to the same "
         "Unix user."},
        read.journals
    );
    file.load(
        {"listen", "A loopback address. Under systemd, tapline-endpoint.socket decides it."},
        read.listen
    );
    file.load(
        {"refresh_screens", "Makes the backend update the staff's screens after each pour."},
        read.refresh_screens
    );
    file.load(
        {"backend_fallback", "Lets the backend charge a pour while central is away."},
        read.backend_fallback
    );
    file.finish();
    return read;
}

}  // namespace

std::string settings_help() {
    ConfigFile empty = ConfigFile::parse("", "");
    static_cast<void>(read_file_settings(empty));
    return fmt::format("{}\n{}", default_config_path, empty.help_text());
}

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
    const auto origin = sync::parse_origin(url.substr(0, path_at));
    if (!origin) {
        throw_bad_backend(origin.error());
    }
    std::string prefix = url.substr(path_at);
    prefix.erase(prefix.find_last_not_of('/') + 1);
    return {
        url,
        origin->tls,
        origin->host,
        origin->port,
        url.substr(host_at, path_at - host_at),
        prefix};
}

Settings load_settings(const Flags& flags) {
    const std::string path = flags.config.empty() ? std::string(default_config_path) : flags.config;
    ConfigFile file = ConfigFile::read(path, !flags.config.empty());
    const auto flag_or = [](const auto& flag, const auto& fallback) {
        return flag.empty() ? fallback : flag;
    };
    const FileSettings read = read_file_settings(file);
    const auto backend = flag_or(flags.backend, read.backend);
    const auto journals = flag_or(flags.journals, read.journals);
    const auto listen = flag_or(flags.listen, read.listen);
    Settings settings;
    settings.refresh_screens = read.refresh_screens || flags.refresh_screens;
    settings.backend_fallback = read.backend_fallback && !flags.no_backend_fallback;
    if (backend.empty() || journals.empty() || std::ranges::contains(journals, "")) {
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
        if (!std::ranges::contains(settings.journals, absolute)) {
            settings.journals.push_back(std::move(absolute));
        }
    }
    return settings;
}

}  // namespace tapline::endpoint
