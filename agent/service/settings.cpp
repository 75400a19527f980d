#include "agent/service/settings.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <tuple>

#include <unistd.h>

#include <fmt/format.h>

#include "agent/identity/identity.hpp"
#include "agent/journal/schema/sql/writer_statements.hpp"
#include "agent/sync/link/https_transport.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/quantity.hpp"
#include "common/strings.hpp"

namespace tapline::service {

namespace {

constexpr std::size_t max_journals = 64;
constexpr std::size_t max_name_chars = 64;
constexpr const char* default_state_dir = "/var/lib/tapline";
constexpr std::int64_t max_retry_ms = 3'600'000;
constexpr std::int64_t max_spread_s = 3'600;
constexpr std::int64_t max_keep_days = 3'650;
constexpr std::int64_t max_probation_s = 3'600;
constexpr std::int64_t max_heartbeat_s = 3'600;

Error usage(const std::string& what, const std::string& hint) {
    return Error(ErrorKind::usage, "setting", what, hint);
}

/// One setting from its three places; `file` is asked always, so that the key counts as known.
class Source {
  public:
    Source(ConfigFile& file, const Environment& environment)
        : file_(file), environment_(environment) {}

    std::optional<std::string> text(
        const std::string& key, const std::optional<std::string>& flag
    ) {
        const auto from_file = file_.text(key);
        if (flag) {
            return flag;
        }
        const auto variable = environment_(variable_of(key));
        return variable ? variable : from_file;
    }

    std::optional<std::int64_t> integer(
        const std::string& key, const std::optional<std::int64_t>& flag, std::int64_t max
    ) {
        const auto from_file = file_.integer(key, 0, max);
        if (flag) {
            check_range(key, *flag, max);
            return flag;
        }
        const auto variable = environment_(variable_of(key));
        if (!variable) {
            return from_file;
        }
        const auto number = try_whole_number(*variable);
        const auto value = number ? number : parse_duration_setting(key, *variable);
        if (!value) {
            throw usage(
                fmt::format("{}={} isn't a whole number", variable_of(key), printable(*variable)),
                fmt::format("give a number from 0 to {}", max)
            );
        }
        check_range(key, *value, max);
        return value;
    }

    std::optional<bool> boolean(const std::string& key) {
        const auto from_file = file_.boolean(key);
        const auto variable = environment_(variable_of(key));
        if (!variable) {
            return from_file;
        }
        if (*variable != "true" && *variable != "false") {
            throw usage(
                fmt::format("{} can't be \"{}\"", variable_of(key), printable(*variable)),
                "use true or false"
            );
        }
        return *variable == "true";
    }

    std::vector<std::string> paths(const std::string& key, const std::vector<std::string>& flag) {
        auto from_file = file_.texts(key);
        if (!flag.empty()) {
            return flag;
        }
        const auto variable = environment_(variable_of(key));
        if (!variable) {
            return from_file;
        }
        auto paths = split_at(*variable, ':');
        std::erase(paths, std::string());
        return paths;
    }

    std::optional<std::string> variable(const std::string& name) const {
        return environment_(name);
    }

  private:
    static std::string variable_of(const std::string& key) { return "TAPLINE_" + upper_case(key); }

    static void check_range(const std::string& key, std::int64_t value, std::int64_t max) {
        if (value < 0 || value > max) {
            throw usage(
                fmt::format("{} is {}, which is out of range", key, value),
                fmt::format("give a number from 0 to {}", max)
            );
        }
    }

    ConfigFile& file_;
    const Environment& environment_;
};

std::string host_name() {
    std::array<char, 256> name{};
    if (::gethostname(name.data(), name.size() - 1) != 0) {
        return {};
    }
    return name.data();
}

bool is_valid_name(const std::string& name) {
    const auto fits = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '.' || c == '_' || c == '-';
    };
    return !name.empty() && name.size() <= max_name_chars && std::ranges::all_of(name, fits);
}

void check_name(const std::string& name) {
    if (!is_valid_name(name)) {
        throw usage(
            fmt::format("\"{}\" can't be this controller's name", printable(name)),
            "give --name with 1 to 64 characters from A-Z a-z 0-9 . _ -"
        );
    }
}

/// Strict: the first trouble is thrown. Otherwise it is kept, and what it is about isn't set.
class Troubles {
  public:
    explicit Troubles(std::vector<Error>* kept) : kept_(kept) {}

    template <typename Read>
    auto without(const Read& read) const -> decltype(read()) {
        if (kept_ == nullptr) {
            return read();
        }
        try {
            return read();
        } catch (const Error& trouble) {
            kept_->push_back(trouble);
            return {};
        }
    }

  private:
    std::vector<Error>* kept_;
};

std::optional<bool> custody_of(const std::string& gate) {
    if (gate != "custody" && gate != "ack") {
        throw usage(
            fmt::format("tap_gate can't be \"{}\"", printable(gate)),
            "use custody (the tap may pour again once the agent has stored the pour) or ack (once "
            "central has the pour)"
        );
    }
    return gate == "custody";
}

std::string checked_level(std::string level) {
    constexpr std::array<std::string_view, 4> levels{"debug", "info", "warn", "error"};
    if (!has_item(levels, level)) {
        throw usage(
            fmt::format("log_level can't be \"{}\"", printable(level)),
            "use debug, info, warn or error"
        );
    }
    return level;
}

std::vector<std::string> checked_statements(std::vector<std::string> statements) {
    std::ignore = journal::read_statements(statements);
    return statements;
}

void check_journals(const Settings& settings) {
    if (settings.journals.empty()) {
        throw usage(
            "no journal is named", "give --journal FILE, or journal = \"FILE\" in agent.toml"
        );
    }
    if (settings.journals.size() > max_journals) {
        throw usage(
            fmt::format("{} journals are too many for one agent", settings.journals.size()),
            fmt::format(
                "one agent serves at most {}; start another agent for the rest", max_journals
            )
        );
    }
}

void check_complete(const Settings& settings) {
    check_journals(settings);
    if (settings.central.empty()) {
        throw usage(
            "central's address is missing",
            "give --central https://HOST:PORT, the address that this device is enrolled at"
        );
    }
    check_name(settings.name);
}

/// Follows a move that central announced. An unusable identity is reported where it is needed.
std::string central_in_use(const std::string& state_dir, const std::string& configured) {
    try {
        const auto known = identity::load(state_dir);
        return known ? identity::address_in_use(*known, configured) : configured;
    } catch (const Error&) {
        return configured;
    }
}

/// Reads each setting, so that the file's keys are all known.
Settings read(Source& source, ConfigFile& file, const Flags& flags, const Troubles& troubles) {
    Settings settings;
    settings.journals = source.paths("journal", flags.journals);
    settings.central = source.text("central", flags.central).value_or("");
    settings.name = source.text("name", flags.name).value_or(host_name());
    const auto gate = source.text("tap_gate", flags.tap_gate).value_or("custody");
    settings.custody = troubles.without([&] { return custody_of(gate); }).value_or(true);
    const auto level = source.text("log_level", flags.log_level).value_or("info");
    settings.log_level = troubles.without([&] { return checked_level(level); });
    settings.status_file = source.text("status_file", flags.status_file).value_or("");
    settings.state_dir =
        source.text("state_dir", flags.state_dir)
            .value_or(source.variable("STATE_DIRECTORY").value_or(default_state_dir));
    settings.central = central_in_use(settings.state_dir, settings.central);
    const auto integer = [&](const char* key, const auto& flag, std::int64_t max) {
        return troubles.without([&] { return source.integer(key, flag, max); });
    };
    if (const auto base = integer("retry_base_ms", flags.retry_base_ms, max_retry_ms)) {
        settings.backoff.base = std::chrono::milliseconds(*base);
    }
    if (const auto cap = integer("retry_cap_ms", flags.retry_cap_ms, max_retry_ms)) {
        settings.backoff.cap = std::chrono::milliseconds(*cap);
    }
    const auto spread = integer("first_retry_spread_s", flags.first_retry_spread_s, max_spread_s);
    if (spread) {
        settings.backoff.first_spread = std::chrono::seconds(*spread);
        settings.backoff.by_fleet = false;
    }
    if (const auto days = integer("keep_days", flags.keep_days, max_keep_days)) {
        settings.keep_pours = std::chrono::hours(24 * *days);
    }
    settings.remote_revisions =
        troubles.without([&] { return source.boolean("remote_revisions"); }).value_or(true);
    if (const auto seconds = integer("revision_probation_s", std::nullopt, max_probation_s)) {
        settings.revision_probation = std::chrono::seconds(*seconds);
    }
    settings.idle_heartbeat =
        std::chrono::seconds(integer("heartbeat_s", std::nullopt, max_heartbeat_s).value_or(0));
    const auto proxy = source.text("proxy", std::nullopt);
    const Environment variables = [&](const std::string& name) { return source.variable(name); };
    settings.proxy = troubles.without([&] { return sync::read_proxy_settings(proxy, variables); });
    const auto statements = file.texts("writer_statements");
    settings.writer_statements = troubles.without([&] { return checked_statements(statements); });
    file.finish();
    return settings;
}

}  // namespace

std::optional<std::string> config_named(const Flags& flags, const Environment& environment) {
    return flags.config ? flags.config : environment("TAPLINE_CONFIG");
}

void check_flags(const Flags& flags) {
    auto no_file = ConfigFile::parse("", "");
    const Environment no_variables = [](const std::string&) { return std::nullopt; };
    Source source(no_file, no_variables);
    std::ignore = read(source, no_file, flags, Troubles(nullptr));
    if (flags.name) {
        check_name(*flags.name);
    }
    if (flags.central && !flags.central->empty()) {
        std::ignore = sync::parse_central_url(*flags.central);
    }
}

void check_servable(const Settings& settings) {
    check_journals(settings);
    check_name(settings.name);
    if (!settings.central.empty()) {
        std::ignore = sync::parse_central_url(settings.central);
    }
}

Settings with_safe_defaults(Settings readable) {
    readable.is_partial = true;
    readable.remote_revisions = false;
    readable.keep_pours = std::chrono::hours(24 * max_keep_days);
    readable.journals.resize(std::min(readable.journals.size(), max_journals));
    if (readable.log_level.empty()) {
        readable.log_level = "info";
    }
    if (!is_valid_name(readable.name)) {
        readable.name = "unnamed";
    }
    // Without TLS the name is the identity, and a guessed one could register the journal wrongly.
    if (!readable.central.empty() && !sync::parse_central_url(readable.central).tls) {
        readable.central.clear();
    }
    return readable;
}

Settings load_settings(const Flags& flags, const Environment& environment, bool complete) {
    const auto named = config_named(flags, environment);
    auto file = ConfigFile::read(named.value_or(default_config), named.has_value());
    Source source(file, environment);
    auto settings = read(source, file, flags, Troubles(nullptr));
    if (complete) {
        check_complete(settings);
    }
    return settings;
}

ReadableSettings readable_settings(const Flags& flags, const Environment& environment) {
    ReadableSettings readable;
    const auto named = config_named(flags, environment);
    auto file = ConfigFile::read_around(
        named.value_or(default_config), named.has_value(), readable.troubles
    );
    Source source(file, environment);
    readable.settings = read(source, file, flags, Troubles(&readable.troubles));
    auto& central = readable.settings.central;
    try {
        if (!central.empty()) {
            static_cast<void>(sync::parse_central_url(central));
        }
    } catch (const Error& failure) {
        readable.troubles.push_back(failure);
        central.clear();
    }
    return readable;
}

}  // namespace tapline::service
