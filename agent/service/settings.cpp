#include "agent/service/settings.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <tuple>

#include <unistd.h>

#include <fmt/format.h>

#include "agent/identity/identity.hpp"
#include "agent/journal/schema/sql/writer_statements.hpp"
#include "agent/own_table/location.hpp"
#include "agent/sync/link/https_transport.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/quantity.hpp"
#include "common/strings.hpp"

namespace tapline::service {

namespace {

constexpr std::size_t max_journals = 64;
constexpr std::size_t max_name_chars = 64;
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
        const Setting& setting, const std::optional<std::string>& flag
    ) {
        file_.describe(setting);
        const auto from_file = file_.text(setting.key);
        if (flag) {
            return flag;
        }
        const auto variable = environment_(variable_of(setting.key));
        return variable ? variable : from_file;
    }

    std::optional<std::int64_t> integer(
        const Setting& setting, const std::optional<std::int64_t>& flag, std::int64_t max
    ) {
        const std::string& key = setting.key;
        file_.describe(
            {key, fmt::format("{} (0 to {})", setting.meaning, max), setting.default_text}
        );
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

    std::optional<bool> boolean(const Setting& setting) {
        const std::string& key = setting.key;
        file_.describe(setting);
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

    std::vector<std::string> paths(const Setting& setting, const std::vector<std::string>& flag) {
        const std::string& key = setting.key;
        file_.describe(setting);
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
    if (!std::ranges::contains(levels, level)) {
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

void read_numbers(
    Source& source, const Flags& flags, const Troubles& troubles, Settings& settings
) {
    using std::chrono::days;
    // Returns whether it is set. The default is `value` as it comes.
    const auto load = [&]<typename Duration>(
                          Setting setting,
                          Duration& value,
                          const std::optional<std::int64_t>& flag,
                          std::int64_t max
                      ) {
        if (setting.default_text.empty()) {
            setting.default_text = std::to_string(value.count());
        }
        const auto count = troubles.without([&] { return source.integer(setting, flag, max); });
        value = count ? Duration(*count) : value;
        return count.has_value();
    };
    auto keep = std::chrono::floor<days>(settings.keep_pours);
    load(
        {"keep_days", "How many days the agent must run before it deletes a sent pour."},
        keep,
        flags.keep_days,
        max_keep_days
    );
    settings.keep_pours = keep;
    load(
        {"heartbeat_s",
         "How often an idle agent contacts central, for a metered link.",
         "as central says"},
        settings.idle_heartbeat,
        std::nullopt,
        max_heartbeat_s
    );
    load(
        {"revision_probation_s", "How long the agent makes trial writes after a journal revision."},
        settings.revision_probation,
        std::nullopt,
        max_probation_s
    );
    BackoffLimits& backoff = settings.backoff;
    load(
        {"retry_base_ms", "The first pause after a failed request."},
        backoff.base,
        flags.retry_base_ms,
        max_retry_ms
    );
    load({"retry_cap_ms", "The longest pause."}, backoff.cap, flags.retry_cap_ms, max_retry_ms);
    auto spread = std::chrono::floor<std::chrono::seconds>(backoff.first_spread);
    backoff.by_fleet = !load(
        {"first_retry_spread_s",
         "After an outage, each device waits a random time up to this before it retries.",
         "as central says"},
        spread,
        flags.first_retry_spread_s,
        max_spread_s
    );
    backoff.first_spread = spread;
}

/// Reads each setting, so that the file's keys are all known.
Settings read(Source& source, ConfigFile& file, const Flags& flags, const Troubles& troubles) {
    Settings settings;
    const auto text = [&](const std::string& key,
                          const std::string& meaning,
                          const auto& flag,
                          const std::string& usual) {
        return source.text({key, meaning, '"' + usual + '"'}, flag).value_or(usual);
    };
    settings.journals = source.paths(
        {"journal", "The journal's file, or a list of them. `setup` writes it."}, flags.journals
    );
    settings.central =
        source.text({"central", "Central's URL.", "where this device is enrolled"}, flags.central)
            .value_or("");
    settings.name =
        source
            .text(
                {"name",
                 "The device's name. Over https, the name in its certificate is used instead.",
                 "the host's name"},
                flags.name
            )
            .value_or(host_name());
    const auto gate = text(
        "tap_gate",
        "With \"ack\", the tap can serve its next guest only after central has stored the last "
        "pour.",
        flags.tap_gate,
        "custody"
    );
    settings.custody = troubles.without([&] { return custody_of(gate); }).value_or(true);
    const auto level = text(
        "log_level",
        "How much the agent logs. (debug, info, warn, error)",
        flags.log_level,
        settings.log_level
    );
    settings.log_level = troubles.without([&] { return checked_level(level); });
    settings.status_file = source
                               .text(
                                   {"status_file",
                                    "The file from which `status` reads the running agent's state.",
                                    "in its runtime directory"},
                                   flags.status_file
                               )
                               .value_or("");
    const Setting state_dir{
        "state_dir",
        "Where the device's key, its certificate and the journals of connected tables are kept.",
        fmt::format("\"{}\"", own_table::default_state_dir)};
    settings.state_dir =
        source.text(state_dir, flags.state_dir)
            .value_or(source.variable("STATE_DIRECTORY").value_or(own_table::default_state_dir));
    for (std::string& journal : settings.journals) {
        journal = own_table::journal_of(journal, settings.state_dir);
    }
    settings.central = central_in_use(settings.state_dir, settings.central);
    read_numbers(source, flags, troubles, settings);
    const Setting remote{
        "remote_revisions", "Whether central may migrate this device's journals.", "true"};
    settings.remote_revisions =
        troubles.without([&] { return source.boolean(remote); }).value_or(true);
    const auto proxy = source.text(
        {"proxy",
         "An HTTP proxy for reaching central; \"\" means none.",
         "https_proxy, or else all_proxy"},
        std::nullopt
    );
    const Environment variables = [&](const std::string& name) { return source.variable(name); };
    settings.proxy = troubles.without([&] { return sync::read_proxy_settings(proxy, variables); });
    std::vector<std::string> statements;
    file.load(
        {"writer_statements",
         "The SQL that the tap's program runs on `pours`, which every migration rehearses."},
        statements
    );
    settings.writer_statements = troubles.without([&] { return checked_statements(statements); });
    file.finish();
    return settings;
}

/// Returns the empty file that it has used.
ConfigFile read_only_flags(const Flags& flags) {
    auto no_file = ConfigFile::parse("", "");
    const Environment no_variables = [](const std::string&) { return std::nullopt; };
    Source source(no_file, no_variables);
    std::ignore = read(source, no_file, flags, Troubles(nullptr));
    return no_file;
}

}  // namespace

std::optional<std::string> config_named(const Flags& flags, const Environment& environment) {
    return flags.config ? flags.config : environment("TAPLINE_CONFIG");
}

std::string settings_help() {
    return fmt::format("{}\n{}", default_config, read_only_flags({}).help_text());
}

void check_flags(const Flags& flags) {
    std::ignore = read_only_flags(flags);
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
