// What every verb of tapline-central gets: the common options, and which database is meant.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/private_server.hpp"
#include "central/db/pg/session.hpp"
#include "central/db/pg/url.hpp"
#include "central/ingest/gateway/limits.hpp"
#include "central/ops/alerts/settings.hpp"
#include "central/ops/plan/settings.hpp"
#include "central/web/data/settings.hpp"
#include "common/command_line.hpp"
#include "common/config.hpp"

namespace tapline::cli {

inline constexpr const char* program_name = "tapline-central";
inline constexpr const char* default_tls_directory = "/etc/tapline/tls";
inline constexpr const char* default_backup_directory = "/var/lib/tapline-central/backups";
inline constexpr const char* keg_option_help =
    "a keg's key; if it is on tap now, its beer or 'tap N'";
inline constexpr const char* default_config_path = "/etc/tapline/central.toml";

/// The table [tls]: a directory as `tls init` makes it, or files one by one.
struct TlsSettings {
    std::string directory;
    std::string certificate;
    std::string key;
    std::string ca;
    std::string ca_key;
    std::int64_t lifetime_s = 180 * 86'400;  ///< of a device's certificate
    std::int64_t grace_s = 365 * 86'400;     ///< how long an ended one can be renewed
};

/// The table [backup].
struct BackupSettings {
    std::string directory = default_backup_directory;
    std::int64_t keep_days = 30;
    std::int64_t jobs = 2;
    std::string scratch_url;   ///< another server for copies; empty: the database's own
    std::string copy_command;  ///< copies {file} off the machine; empty: there is no off-site copy
    std::int64_t copy_timeout_s = 4 * 3'600;
    std::vector<std::string> revisions;  ///< directories, besides those that changes have used
};

/// Keys of central.toml; flags go over the environment, the environment over the file.
struct Settings {
    std::string database_url;  ///< empty: not set there
    std::string listen;        ///< "HOST:PORT"
    std::string metrics;       ///< "HOST:PORT"; empty: no /metrics
    std::string log_level = "info";
    bool price_from_journal = false;   ///< settle.price = "journal"; default "beverage"
    bool guess_uncertain = false;      ///< settle.uncertain_pours = "guess"; default "wait"
    std::int64_t settle_sessions = 0;  ///< 0: automatic
    TlsSettings tls;
    std::int64_t heartbeat_s =
        60;  ///< fleet.heartbeat_s; forks are told by who is heard in 3 of them
    std::int64_t journals_per_s = 50;  ///< fleet.journals_per_s; 0: no limit
    gateway::ServerLimits gateway;     ///< the table [gateway]
    std::vector<std::string> exclude;  ///< schema.exclude
    std::vector<std::string> deploy_stages;
    BackupSettings backup;
    change::Settings change;
    page::Settings page;
    alerts::Settings alerts;
};

/// Throws as ConfigFile does; Error{usage, "config"} for a value that isn't one of the words.
[[nodiscard]] Settings read_settings(const std::string& path, bool required);
[[nodiscard]] std::string settings_help();

struct Context {
    std::string database_url_flag;
    std::string config_path;  ///< empty: default_config_path, which need not exist
    bool is_gated = false;    ///< connect_options() admit only a database whose schema is current
    bool json = false;
    bool text_to_stderr = false;  ///< it is a step of a command whose stdout is JSON
    int exit_code = 0;
    mutable std::string audit_result;  ///< for the audit log, such as "amount: 70.00"
    Environment environment = process_environment();

    /// Read once: a file that is edited while a verb works changes nothing of it.
    [[nodiscard]] const Settings& settings() const;
    [[nodiscard]] std::string config_file() const;
    /// Skips the file's mistakes, so that an alert about them can still be sent.
    [[nodiscard]] alerts::Settings alert_settings() const;
    /// --database-url, else the environment (central/db/pg/url.hpp), else systemd's credential,
    /// else the file. nullopt: none of them.
    [[nodiscard]] std::optional<pg::DatabaseUrl> find_database(const Settings& settings) const;
    [[nodiscard]] std::filesystem::path beside_config(const std::string& name) const;
    /// tls.dir, else the directory that `setup` or `rebuild` has made, else the default.
    [[nodiscard]] std::string tls_directory() const;
    /// The one that `setup` has stored for the service. sudo drops DATABASE_URL.
    [[nodiscard]] std::optional<pg::DatabaseUrl> stored_database() const;
    /// The named one, or else the stored one; Error{usage, "no_database"} where there is none.
    [[nodiscard]] pg::DatabaseUrl database() const;
    /// database() as options, for verbs that need nothing else.
    [[nodiscard]] pg::ConnectOptions connect_options() const;

    /// For a command that opens many sessions: from now on they share connections.
    void reuse_connections() const;

    mutable std::optional<Settings> kept_settings;                  ///< of settings()
    mutable std::shared_ptr<pg::IdleConnections> idle_connections;  ///< of reuse_connections()
};

/// The server of the database that is named, else a private one, which is then in `server`.
[[nodiscard]] pg::ConnectOptions server_or_private(
    const Context& context, std::optional<pg::PrivateServer>& server
);

/// A volume in millilitres, which may be typed in the settings' units. Declare it after --config.
Option* add_volume_option(
    Command& verb, const Context& context, const char* names, auto& volume_ml, const char* help
) {
    return verb.add_option(names, volume_ml, help)->volume([&context] {
        return context.settings().page.units;
    });
}

/// --database-url, --config and --json; each verb that talks to the database calls it.
void add_common_options(Command& verb, Context& context);
void add_json_option(Command& verb, Context& context);
/// The same without --json.
void add_database_options(Command& verb, Context& context);

// One per verb or family of verbs; each registers a callback that runs it.
void add_revision_verbs(Command& app, Context& context);
void add_serve_verb(Command& app, Context& context);
/// diff, snapshot, check.
void add_catalog_verbs(Command& app, Context& context);
void add_quarantine_verbs(Command& app, Context& context);
void add_reconcile_verb(Command& app, Context& context);
void add_verify_verb(Command& app, Context& context);
void add_lint_verb(Command& app, Context& context);
void add_environment_verb(Command& app, Context& context);
/// rules list, show, check, add, start.
void add_rules_commands(Command& app, Context& context);
/// maintainers, grants.
void add_access_verbs(Command& app, Context& context);
void add_hold_verbs(Command& app, Context& context);
void add_accepted_verb(Command& app, Context& context);
void add_recognise_verb(Command& app, Context& context);
/// tls init, renew, rotate, show.
void add_tls_verbs(Command& app, Context& context);
/// devices enroll, list, approve, revoke, retire, taps, forks, move.
void add_controllers_verbs(Command& app, Context& context);
// Into the family `devices`.
void add_fleet_verbs(Command& family, Context& context);
void add_forks_verbs(Command& family, Context& context);
/// people add, role, password, remove, list, log.
void add_people_verbs(Command& app, Context& context);
/// backup take, verify, restore, list; begin, mark-verified for other tools' backups.
void add_backup_verbs(Command& app, Context& context);
/// change plan, rehearse, approve, run, recover, status, list, report, abandon; audit verify.
void add_change_verbs(Command& app, Context& context);
void add_audit_verbs(Command& app, Context& context);
/// Into the family `backup`: those that work on files.
void add_backup_file_verbs(Command& family, Context& context);
/// import-alembic.
void add_import_verb(Command& app, Context& context);
/// import: pours that come as a file.
void add_import_pours_verb(Command& app, Context& context);
void add_alerts_commands(Command& app, Context& context);
void add_doctor_command(Command& app, Context& context);
void add_settings_commands(Command& app, Context& context);
void add_status_command(Command& app, Context& context);
void add_gap_commands(Command& app, Context& context);
void add_kegs_commands(Command& app, Context& context);
void add_pours_commands(Command& app, Context& context);
void add_retention_commands(Command& app, Context& context);
void add_rollout_commands(Command& app, Context& context);
void add_deploy_command(Command& app, Context& context);
void add_rebuild_command(Command& app, Context& context);
void add_uninstall_command(Command& app, Context& context);
void add_baseline_command(Command& app, Context& context);
void add_rekey_commands(Command& app, Context& context);
void add_change_transfer(Command& family, Context& context);

/// Declaring all commands takes milliseconds, so this stops once it has the wanted one.
void add_commands(Command& app, Context& context, std::string_view wanted);

/// The whole program but for main's own lines. Returns the exit code; prints errors itself.
[[nodiscard]] int run_program(int argc, char** argv);

}  // namespace tapline::cli
