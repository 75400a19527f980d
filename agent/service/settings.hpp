// The settings of `tapline-agent run`. Flags override the environment, which overrides the file.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "agent/sync/link/proxy.hpp"
#include "common/config.hpp"
#include "common/error.hpp"
#include "common/net/backoff.hpp"

namespace tapline::service {

inline constexpr const char* default_config = "/etc/tapline/agent.toml";

/// As given on the command line; nullopt: not given.
struct Flags {
    std::optional<std::string> config;
    std::vector<std::string> journals;
    std::optional<std::string> central;
    std::optional<std::string> name;
    std::optional<std::string> tap_gate;
    std::optional<std::string> log_level;
    std::optional<std::string> status_file;
    std::optional<std::string> state_dir;
    std::optional<std::int64_t> retry_base_ms;
    std::optional<std::int64_t> retry_cap_ms;
    std::optional<std::int64_t> first_retry_spread_s;
    std::optional<std::int64_t> keep_days;
};

struct Settings {
    std::vector<std::string> journals;  ///< a connected file is replaced by its journal
    std::string central;
    std::string name;
    bool custody = true;  ///< tap_gate: "custody" or "ack"
    std::string log_level = "info";
    std::string status_file;  ///< empty: chosen by itself
    std::string state_dir;    ///< key and certificate; /var/lib/tapline, or where systemd says
    /// SQL on pours that the tap's program sends, besides that of its releases: rehearsed before a
    /// migration (agent/journal/schema/sql/writer_statements.hpp). Only in the file.
    std::vector<std::string> writer_statements;
    BackoffLimits backoff;
    std::chrono::seconds keep_pours{30 * 86'400};  ///< how long acked pours stay at least
    bool remote_revisions = true;                  ///< whether central may order user revisions
    std::chrono::seconds revision_probation{10};
    std::chrono::seconds idle_heartbeat{};  ///< heartbeat_s; 0: as central says
    sync::ProxySettings proxy;
    bool is_partial = false;  ///< invalid lines were left out, so journals aren't upgraded
};

[[nodiscard]] std::string settings_help();

/// Variables: TAPLINE_ and the key in capitals; TAPLINE_JOURNAL holds several paths with ':'
/// between them, TAPLINE_CONFIG names another file. Throws Error{usage} that names the key, where
/// it stands, and what was expected; usage/"writer_sql" for SQL that can't be registered. complete:
/// what `run` can't go without must be there.
[[nodiscard]] Settings load_settings(
    const Flags& flags, const Environment& environment, bool complete
);

/// The file named by --config or TAPLINE_CONFIG, if any.
[[nodiscard]] std::optional<std::string> config_named(
    const Flags& flags, const Environment& environment
);

/// Throws Error{usage} if a flag's value is invalid.
void check_flags(const Flags& flags);

/// Throws Error{usage} unless the journals, the name and central's address (if any) are usable.
void check_servable(const Settings& settings);

/// Makes the result of readable_settings() safe to run with. The invalid line may have been meant
/// to forbid pruning or migrating, so both are turned off.
[[nodiscard]] Settings with_safe_defaults(Settings readable);

struct ReadableSettings {
    Settings settings;
    std::vector<Error> troubles;  ///< in the order in which they were met
};

/// What can be read, where load_settings would throw: for verbs that look at a machine where
/// something is wrong. What is wrong counts as not set.
[[nodiscard]] ReadableSettings readable_settings(
    const Flags& flags, const Environment& environment
);

}  // namespace tapline::service
