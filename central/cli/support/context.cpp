#include "central/cli/support/context.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/cli/support/credentials.hpp"
#include "central/db/pg/exclusions.hpp"
#include "central/db/pg/idle_connections.hpp"
#include "central/db/pg/time_zone.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/terminal.hpp"

namespace tapline::cli {

namespace {

[[noreturn]] void bad_word(
    const std::string& path, const std::string& key, const std::string& words
) {
    throw Error(
        ErrorKind::usage,
        "config",
        fmt::format("{}: {} must be one of {}", path, key, words),
        "correct the file"
    );
}

TlsSettings read_tls(ConfigFile& file) {
    constexpr std::int64_t shortest_lifetime_s = 10;
    constexpr std::int64_t longest_s = std::int64_t{10} * 365 * 86'400;
    TlsSettings tls;
    tls.directory = file.text("tls.dir").value_or("");
    tls.certificate = file.text("tls.cert").value_or("");
    tls.key = file.text("tls.key").value_or("");
    tls.ca = file.text("tls.ca").value_or("");
    tls.ca_key = file.text("tls.ca_key").value_or("");
    tls.lifetime_s = file.integer("tls.device_lifetime_s", shortest_lifetime_s, longest_s)
                         .value_or(tls.lifetime_s);
    tls.grace_s = file.integer("tls.renew_grace_s", 0, longest_s).value_or(tls.grace_s);
    return tls;
}

/// A number of [gateway]; the names are those of docs/wire.md, Limits.
struct Limit {
    const char* key;
    std::size_t gateway::ServerLimits::*member;
    std::int64_t min;
    std::int64_t max;
};

struct Wait {
    const char* key;
    std::chrono::milliseconds gateway::ServerLimits::*member;
};

constexpr std::int64_t million = 1'000'000;
constexpr std::int64_t longest_wait_ms = 3'600'000;

constexpr Limit gateway_limits[] = {
    {"gateway.max_header_bytes", &gateway::ServerLimits::max_header_bytes, 1'024, 65'536},
    {"gateway.max_body_bytes",
     &gateway::ServerLimits::max_body_bytes,
     static_cast<std::int64_t>(wire::max_body_bytes) / 4,
     static_cast<std::int64_t>(wire::max_body_bytes)},
    {"gateway.max_stranger_body_bytes",
     &gateway::ServerLimits::max_stranger_body_bytes,
     8'192,
     static_cast<std::int64_t>(wire::max_body_bytes)},
    {"gateway.max_connections", &gateway::ServerLimits::max_connections, 1, million},
    {"gateway.max_connections_per_address",
     &gateway::ServerLimits::max_connections_per_address,
     1,
     million},
    {"gateway.max_connections_per_device",
     &gateway::ServerLimits::max_connections_per_device,
     1,
     million},
    {"gateway.max_handshakes", &gateway::ServerLimits::max_handshakes, 1, million},
    {"gateway.max_requests", &gateway::ServerLimits::max_requests, 1, million},
    {"gateway.max_stranger_requests", &gateway::ServerLimits::max_stranger_requests, 1, million},
    {"gateway.min_bytes_per_s", &gateway::ServerLimits::min_bytes_per_s, 1, million},
};

constexpr Wait gateway_waits[] = {
    {"gateway.handshake_ms", &gateway::ServerLimits::handshake_deadline},
    {"gateway.read_ms", &gateway::ServerLimits::read_deadline},
    {"gateway.write_ms", &gateway::ServerLimits::write_deadline},
    {"gateway.idle_ms", &gateway::ServerLimits::idle_timeout},
    {"gateway.drain_ms", &gateway::ServerLimits::drain_deadline},
};

gateway::ServerLimits read_gateway(ConfigFile& file) {
    gateway::ServerLimits limits;
    for (const auto& limit : gateway_limits) {
        if (const auto value = file.integer(limit.key, limit.min, limit.max)) {
            limits.*limit.member = static_cast<std::size_t>(*value);
        }
    }
    for (const auto& wait : gateway_waits) {
        if (const auto value = file.integer(wait.key, 1, longest_wait_ms)) {
            limits.*wait.member = std::chrono::milliseconds(*value);
        }
    }
    constexpr std::int64_t longest_spread_s = 600;
    if (const auto value = file.integer("gateway.retry_spread_s", 1, longest_spread_s)) {
        limits.retry_spread = std::chrono::seconds(*value);
    }
    return limits;
}

BackupSettings read_backup(ConfigFile& file) {
    constexpr std::int64_t most_days = 3'650;
    BackupSettings backup;
    backup.directory = file.text("backup.dir").value_or(backup.directory);
    backup.keep_days = file.integer("backup.keep_days", 1, most_days).value_or(backup.keep_days);
    backup.jobs = file.integer("backup.jobs", 1, 32).value_or(backup.jobs);
    backup.scratch_url = file.text("backup.scratch_url").value_or("");
    backup.copy_command = file.text("backup.copy_command").value_or("");
    backup.copy_timeout_s =
        file.integer("backup.copy_timeout_s", 1, 86'400).value_or(backup.copy_timeout_s);
    backup.revisions = file.texts("backup.revisions");
    return backup;
}

page::Settings read_page(ConfigFile& file) {
    page::Settings read;
    read.listen = file.text("page.listen").value_or("");
    read.database_url = file.text("page.database_url").value_or("");
    read.zone = pg::unambiguous_zone(file.text("page.zone").value_or(read.zone));
    read.currency = file.text("page.currency").value_or("");
    read.masks_cards = file.boolean("page.mask_cards").value_or(false);
    read.url = file.text("page.url").value_or("");
    if (read.url.ends_with('/')) {
        read.url.pop_back();
    }
    read.certificate = file.text("page.cert").value_or("");
    read.key = file.text("page.key").value_or("");
    read.proxy_ca = file.text("page.proxy_ca").value_or("");
    read.proxy_name = file.text("page.proxy_name").value_or("");
    read.session_minutes =
        file.integer("page.session_minutes", 1, 30 * 24 * 60).value_or(read.session_minutes);
    read.cache_s = file.integer("page.cache_s", 0, 60).value_or(read.cache_s);
    return read;
}

change::RekeyMatrix read_rekey_matrix(ConfigFile& file) {
    const auto read = [&file](const std::string& key, change::Reaction& reaction) {
        const auto& words = change::reaction_words;
        const std::string word =
            file.text("change.rekey." + key).value_or(words[static_cast<int>(reaction)]);
        const auto* found = std::find(std::next(words), std::end(words), word);
        if (found == std::end(words)) {
            file.refuse(
                fmt::format("change.rekey.{} can't be '{}'", key, word),
                "write warn, ask, back_phase or back_all"
            );
            return;
        }
        reaction = static_cast<change::Reaction>(found - words);
    };
    change::RekeyMatrix matrix;
    read("broken", matrix.broken);
    read("refused", matrix.refused);
    read("failing", matrix.failing);
    read("much_slower", matrix.much_slower);
    read("slower", matrix.slower);
    read("large_index", matrix.large_index);
    matrix.index_times =
        file.integer("change.rekey.index_times", 2, 1'000).value_or(matrix.index_times);
    matrix.every_s = file.integer("change.rekey.every_s", 1, 3'600).value_or(matrix.every_s);
    return matrix;
}

change::Settings read_change(ConfigFile& file) {
    constexpr std::int64_t most_hours = 24 * 365;
    change::Settings change;
    change.directory = file.text("change.dir").value_or(change.directory);
    change.one_person = file.boolean("change.one_person").value_or(false);
    change.people = file.integer("change.people", 1, 4).value_or(change.people);
    change.ci_users = file.texts("change.ci_users");
    change.contacts = file.texts("change.contacts");
    std::erase_if(change.contacts, [](const std::string& contact) {
        return contact.find_first_not_of(" \t") == std::string::npos;
    });
    change.smoke = file.texts("change.smoke");
    const bool other_tables = file.has("change.carry");
    const auto tables = file.texts("change.carry");
    change.carry = other_tables ? tables : change.carry;
    change.backup_age_h =
        file.integer("change.backup_age_h", 1, most_hours).value_or(change.backup_age_h);
    change.rehearsal_age_h =
        file.integer("change.rehearsal_age_h", 1, most_hours).value_or(change.rehearsal_age_h);
    change.growth_percent =
        file.integer("change.growth_percent", 0, 1'000).value_or(change.growth_percent);
    change.lock_limit_ms =
        file.integer("change.lock_limit_ms", 0, 600'000).value_or(change.lock_limit_ms);
    change.keep_frozen = file.boolean("change.keep_frozen").value_or(false);
    change.freeze_role = file.text("change.freeze_role").value_or("");
    change.app_role = file.text("change.app_role").value_or("");
    change.gateway_role = file.text("change.gateway_role").value_or("");
    change.page_role = file.text("change.page_role").value_or("");
    change.receivers = webhook::read_receivers(file, "change");
    for (const char* event : change::notice_events) {
        if (const auto text = file.text(std::string("change.texts.") + event)) {
            change.texts[event] = *text;
        }
    }
    change.failing_percent =
        file.integer("change.watch.failing_percent", 1, 100).value_or(change.failing_percent);
    change.slower_ask_percent = file.integer("change.watch.slower_ask_percent", 1, 10'000)
                                    .value_or(change.slower_ask_percent);
    change.slower_warn_percent = file.integer("change.watch.slower_warn_percent", 1, 10'000)
                                     .value_or(change.slower_warn_percent);
    change.rekey = read_rekey_matrix(file);
    return change;
}

}  // namespace

Settings read_settings(const std::string& path, bool required) {
    ConfigFile file = ConfigFile::read(path, required);
    Settings settings;
    settings.database_url = file.text("database_url").value_or("");
    settings.listen = file.text("listen").value_or("");
    settings.metrics = file.text("metrics").value_or("");
    settings.log_level = file.text("log_level").value_or(settings.log_level);
    const std::string price = file.text("settle.price").value_or("beverage");
    const std::string uncertain = file.text("settle.uncertain_pours").value_or("wait");
    settings.settle_sessions = file.integer("settle.sessions", 1, 8).value_or(0);
    settings.tls = read_tls(file);
    settings.heartbeat_s = file.integer("fleet.heartbeat_s", 5, 60).value_or(settings.heartbeat_s);
    settings.journals_per_s =
        file.integer("fleet.journals_per_s", 0, 100'000).value_or(settings.journals_per_s);
    settings.gateway = read_gateway(file);
    settings.exclude = file.texts("schema.exclude");
    pg::check_exclude_patterns(settings.exclude);
    settings.deploy_stages = file.texts("deploy.stages");
    settings.backup = read_backup(file);
    settings.change = read_change(file);
    settings.page = read_page(file);
    settings.page.file = path;
    settings.alerts = alerts::read_settings(file, settings.change.receivers);
    settings.alerts.policy = {
        settings.change.backup_age_h,
        settings.alerts.ignore,
        !settings.backup.copy_command.empty(),
        file.boolean("backup.host_protects_data").value_or(false)};
    file.finish();
    if (price != "beverage" && price != "journal") {
        bad_word(path, "settle.price", "beverage, journal");
    }
    settings.price_from_journal = price == "journal";
    if (uncertain != "wait" && uncertain != "guess") {
        bad_word(path, "settle.uncertain_pours", "wait, guess");
    }
    settings.guess_uncertain = uncertain == "guess";
    const std::string& level = settings.log_level;
    if (level != "debug" && level != "info" && level != "warn" && level != "error") {
        bad_word(path, "log_level", "debug, info, warn, error");
    }
    return settings;
}

const Settings& Context::settings() const {
    if (!kept_settings) {
        kept_settings = config_path.empty() ? read_settings(default_config_path, false)
                                            : read_settings(config_path, true);
        local_style() = {kept_settings->page.zone, kept_settings->page.currency};
    }
    return *kept_settings;
}

std::string Context::config_file() const {
    return config_path.empty() ? default_config_path : config_path;
}

alerts::Settings Context::alert_settings() const {
    std::vector<Error> mistakes;
    ConfigFile file = ConfigFile::read_around(config_file(), false, mistakes);
    alerts::Settings read = alerts::read_settings(file, webhook::read_receivers(file, "change"));
    // A URL without https:// would send its secret in the clear.
    std::erase_if(read.receivers, [](const webhook::Receiver& receiver) {
        try {
            webhook::check_receivers({receiver}, "alerts");
            return false;
        } catch (const Error&) {
            return true;
        }
    });
    read.state_directory = environment("STATE_DIRECTORY").value_or("");
    return read;
}

std::optional<pg::DatabaseUrl> Context::find_database(const Settings& settings) const {
    if (!database_url_flag.empty()) {
        return pg::database_url_from_flag(database_url_flag);
    }
    std::optional<pg::DatabaseUrl> url = pg::database_url_from(environment);
    if (!url) {
        url = credential_database(environment);
    }
    if (!url && !settings.database_url.empty()) {
        url =
            pg::parse_database_url(settings.database_url, "database_url in the configuration file");
    }
    return url;
}

std::filesystem::path Context::beside_config(const std::string& name) const {
    return std::filesystem::path(config_file()).replace_filename(name);
}

std::optional<pg::DatabaseUrl> Context::stored_database() const {
    const std::string file = beside_config("database_url");
    const auto url = try_read_file(file);
    if (!url && errno != ENOENT && errno != ENOTDIR) {
        throw Error(
            ErrorKind::usage,
            "no_database",
            fmt::format("the database is named in {}, which you can't read", file),
            "run this command with sudo, or set DATABASE_URL"
        );
    }
    return url && !trimmed(*url).empty() ? std::optional(pg::parse_database_url(*url, file))
                                         : std::nullopt;
}

pg::DatabaseUrl Context::database() const {
    std::optional<pg::DatabaseUrl> url = find_database(settings());
    if (!url) {
        url = stored_database();
    }
    if (!url) {
        throw Error(
            ErrorKind::usage,
            "no_database",
            "no database is named",
            "set DATABASE_URL=postgresql://user:password@host:5432/database, or store it with "
            "`sudo tapline-central setup`. The URL of the private database of `serve "
            "--embedded DIR` is in DIR/database_url"
        );
    }
    return std::move(*url);
}

pg::ConnectOptions Context::connect_options() const {
    pg::ConnectOptions options;
    options.url = database().url;
    options.application_name = program_name;
    options.unlimited = true;
    options.idle = idle_connections;
    return pg::excluding(options, settings().exclude);
}

void Context::reuse_connections() const {
    if (!idle_connections) {
        idle_connections = std::make_shared<pg::IdleConnections>();
    }
}

pg::ConnectOptions server_or_private(
    const Context& context, std::optional<pg::PrivateServer>& server
) {
    pg::ConnectOptions connect;
    connect.application_name = program_name;
    if (const auto database = context.find_database(context.settings())) {
        connect.url = database->url;
    } else {
        connect.url = server.emplace().url();
    }
    return pg::excluding(connect, context.settings().exclude);
}

}  // namespace tapline::cli
