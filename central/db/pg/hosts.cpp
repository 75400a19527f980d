#include "central/db/pg/hosts.hpp"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <map>
#include <mutex>

#include "common/error.hpp"
#include "common/strings.hpp"

namespace tapline::pg {

namespace {

libpq::Settings parse_settings(const std::string& url) {
    std::optional<libpq::Settings> settings = libpq::parse_url(url);
    if (!settings) {
        throw Error(
            ErrorKind::usage,
            "database_url",
            "the database's URL can't be read",
            "write it as postgresql://user:password@host:5432/database"
        );
    }
    return std::move(*settings);
}

/// For the server's command line, where spaces part words.
std::string escaped(const std::string& value) {
    std::string text;
    for (const char c : value) {
        text += c == ' ' || c == '\\' ? std::string{'\\', c} : std::string(1, c);
    }
    return text;
}

std::string setting_value(const libpq::Settings& settings, std::string_view keyword) {
    const auto found = std::find_if(settings.begin(), settings.end(), [&](const auto& setting) {
        return setting.first == keyword;
    });
    return found == settings.end() ? "" : found->second;
}

/// Returns the settings of each host. Returns none if libpq has to choose: because the URL doesn't
/// ask for the primary, or because its lists don't match or rely on defaults.
std::vector<libpq::Settings> split_hosts(const libpq::Settings& settings) {
    const std::string wanted = setting_value(settings, "target_session_attrs");
    const char* ports = std::getenv("PGPORT");
    if (!has_several_hosts(settings) || (wanted != "read-write" && wanted != "primary") ||
        (ports != nullptr && std::string_view(ports).find(',') != std::string_view::npos)) {
        return {};
    }
    std::vector<libpq::Settings> hosts(std::max(
        split_at(setting_value(settings, "host"), ',').size(),
        split_at(setting_value(settings, "hostaddr"), ',').size()
    ));
    for (const auto& [keyword, value] : settings) {
        const bool is_list =
            keyword.starts_with("host") || (keyword == "port" && std::ranges::contains(value, ','));
        const auto values = is_list ? split_at(value, ',') : std::vector(hosts.size(), value);
        if (values.size() != hosts.size()) {
            return {};
        }
        for (std::size_t i = 0; i < hosts.size(); ++i) {
            // In a list, an empty port means 5432 rather than PGPORT.
            const bool default_in_list = is_list && keyword == "port" && values[i].empty();
            hosts[i].emplace_back(keyword, default_in_list ? "5432" : values[i]);
        }
    }
    return hosts;
}

/// In the order in which hosts are tried.
enum class HostState { writable, untried, refused, timed_out };

/// What this process last saw of each host.
class HostStates {
  public:
    static HostStates& shared() {
        static HostStates states;
        return states;
    }

    HostState get(const libpq::Settings& host) {
        const std::lock_guard lock(mutex_);
        return states_.try_emplace(key(host), HostState::untried).first->second;
    }

    void set(const libpq::Settings& host, HostState state) {
        const std::lock_guard lock(mutex_);
        states_[key(host)] = state;
    }

  private:
    static std::string key(const libpq::Settings& host) {
        return setting_value(host, "host") + ',' + setting_value(host, "hostaddr") + ',' +
               setting_value(host, "port");
    }

    std::mutex mutex_;
    std::map<std::string, HostState> states_;
};

}  // namespace

bool has_several_hosts(const libpq::Settings& settings) {
    return std::any_of(settings.begin(), settings.end(), [](const auto& setting) {
        return setting.first.starts_with("host") && setting.second.find(',') != std::string::npos;
    });
}

libpq::Settings settings_of(const ConnectOptions& options) {
    const libpq::Settings given = parse_settings(options.url);
    std::map<std::string, std::string> settings(given.begin(), given.end());
    if (!options.role.empty()) {
        std::string& arguments = settings["options"];
        arguments += (arguments.empty() ? "-c role=" : " -c role=") + escaped(options.role);
    }
    settings.try_emplace("application_name", options.application_name);
    settings.try_emplace("client_encoding", "UTF8");
    settings.try_emplace("connect_timeout", std::to_string(options.connect_timeout.count()));
    settings.try_emplace("tcp_user_timeout", std::to_string(options.tcp_user_timeout.count()));
    settings.try_emplace("keepalives_idle", "10");
    settings.try_emplace("keepalives_interval", "5");
    settings.try_emplace("keepalives_count", "3");
    if (has_several_hosts(given)) {
        // After a failover one of them is a standby, or will be.
        settings.try_emplace("target_session_attrs", "read-write");
    }
    return {settings.begin(), settings.end()};
}

std::unique_ptr<libpq::Handle> open_handle(const libpq::Settings& settings, bool quiet) {
    HostStates& states = HostStates::shared();
    std::multimap<HostState, libpq::Settings> hosts;
    for (const libpq::Settings& host : split_hosts(settings)) {
        hosts.emplace(states.get(host), host);
    }
    if (hosts.empty()) {
        auto handle = std::make_unique<libpq::Handle>(settings, quiet);
        if (!handle->is_open()) {
            throw connect_error(handle->last_error().message);
        }
        return handle;
    }
    std::string reasons;
    for (const auto& [state, host] : hosts) {
        const auto started = std::chrono::steady_clock::now();
        auto handle = std::make_unique<libpq::Handle>(host, quiet);
        if (handle->is_open()) {
            states.set(host, HostState::writable);
            return handle;
        }
        const bool slow = std::chrono::steady_clock::now() - started >= std::chrono::seconds(1);
        states.set(host, slow ? HostState::timed_out : HostState::refused);
        reasons += handle->last_error().message;
    }
    throw connect_error(reasons);
}

}  // namespace tapline::pg
