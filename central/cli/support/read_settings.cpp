// Reads central.toml. `help settings` and the manual's page of settings are made from this file.
#include "central/cli/support/read_settings.hpp"

#include <algorithm>

#include <unistd.h>

#include <fmt/format.h>

#include "central/db/pg/exclusions.hpp"
#include "central/db/pg/time_zone.hpp"
#include "common/strings.hpp"

namespace tapline::cli {

namespace {

/// The first word is the default.
std::string load_word(ConfigFile& file, Setting setting, const std::vector<std::string>& words) {
    std::string word = words.front();
    setting.meaning += " (" + joined(words) + ")";
    file.load(setting, word);
    if (!std::ranges::contains(words, word)) {
        file.refuse(setting.key + " must be one of " + joined(words), "correct the value");
    }
    return word;
}

void load_server(ConfigFile& file, Settings& settings) {
    file.load(
        {"database_url",
         "The database, unless a flag, DATABASE_URL or the service's credential names one.",
         "the URL that `setup` stored"},
        settings.database_url
    );
    file.load(
        {"listen",
         "Where agents connect. Beyond the loopback it needs certificates.",
         "\"127.0.0.1:8080\""},
        settings.listen
    );
    file.load({"metrics", "A loopback address and port for Prometheus."}, settings.metrics);
    settings.log_level = load_word(
        file, {"log_level", "How much `serve` logs."}, {"info", "debug", "warn", "error"}
    );
    settings.price_from_journal =
        load_word(
            file,
            {"settle.price",
             "Whether a pour costs the database's price, or the amount in the tap's row."},
            {"beverage", "journal"}
        ) == "journal";
    settings.guess_uncertain = load_word(
                                   file,
                                   {"settle.uncertain_pours",
                                    "Whether a pour with an uncertain guest, keg or price waits "
                                    "for a person, or is charged and flagged."},
                                   {"wait", "guess"}
                               ) == "guess";
    file.load(
        {"settle.sessions",
         "The connections that settle a backlog.",
         "one for each core, at most 4"},
        settings.settle_sessions,
        1,
        8
    );
    file.load(
        {"fleet.heartbeat_s", "How often a Pi with nothing to send contacts central."},
        settings.heartbeat_s,
        5,
        60
    );
    file.load(
        {"fleet.journals_per_s",
         "How many returning journals one central admits in a second; 0 is unlimited."},
        settings.journals_per_s,
        0,
        100'000
    );
    file.load(
        {"schema.exclude",
         "Database objects of other programs, which checks and backups leave out, such as \"schema "
         "hosting\"."},
        settings.exclude
    );
    pg::check_exclude_patterns(settings.exclude);
    file.load(
        {"deploy.stages",
         "A rollout's stages before the last, such as [\"2\", \"bar Harbour\", \"25%\"].",
         "up to three devices"},
        settings.deploy_stages
    );
}

void load_tls(ConfigFile& file, TlsSettings& tls) {
    constexpr std::int64_t longest_s = std::int64_t{10} * 365 * 86'400;
    file.load(
        {"tls.dir",
         "The directory that `tls init` has made. The packaged service uses /etc/tapline/tls."},
        tls.directory
    );
    file.load({"tls.cert", "The server's certificate, in place of tls.dir."}, tls.certificate);
    file.load({"tls.key", "The key of tls.cert."}, tls.key);
    file.load({"tls.ca", "The CA's certificate, in place of tls.dir."}, tls.ca);
    file.load({"tls.ca_key", "The CA's key, which signs the devices' certificates."}, tls.ca_key);
    file.load(
        {"tls.device_lifetime_s", "How long a device's certificate lasts."},
        tls.lifetime_s,
        10,
        longest_s
    );
    file.load(
        {"tls.renew_grace_s", "How long after its expiry a device can still renew."},
        tls.grace_s,
        0,
        longest_s
    );
}

void load_gateway_sizes(ConfigFile& file, gateway::ServerLimits& limits) {
    constexpr auto largest_body = static_cast<std::int64_t>(wire::max_body_bytes);
    const auto size = [&](const Setting& setting,
                          std::size_t& limit,
                          std::int64_t min = 1,
                          std::int64_t max = 1'000'000) {
        auto value = static_cast<std::int64_t>(limit);
        file.load(setting, value, min, max);
        limit = static_cast<std::size_t>(value);
    };
    size(
        {"gateway.max_connections", "The most connections that central accepts at a time."},
        limits.max_connections
    );
    size(
        {"gateway.max_connections_per_address",
         "The most connections from one address or IPv6 /64. Raise it behind a load balancer."},
        limits.max_connections_per_address
    );
    size(
        {"gateway.max_connections_per_device",
         "The most connections of one device. A further one closes that device's oldest idle "
         "connection."},
        limits.max_connections_per_device
    );
    size(
        {"gateway.max_handshakes",
         "The most TLS handshakes at a time. Further ones wait in a queue."},
        limits.max_handshakes
    );
    size(
        {"gateway.max_requests",
         "The most requests with a body at a time. A quarter is reserved for bodies up to 4 KiB."},
        limits.max_requests
    );
    size(
        {"gateway.max_stranger_requests",
         "The most requests from clients without a certificate at a time."},
        limits.max_stranger_requests
    );
    size(
        {"gateway.max_header_bytes", "The largest header of a request."},
        limits.max_header_bytes,
        1'024,
        65'536
    );
    size(
        {"gateway.max_body_bytes", "The largest body of a request."},
        limits.max_body_bytes,
        largest_body / 4,
        largest_body
    );
    size(
        {"gateway.max_stranger_body_bytes",
         "The largest body from a client without a certificate."},
        limits.max_stranger_body_bytes,
        8'192,
        largest_body
    );
    size(
        {"gateway.min_bytes_per_s",
         "The slowest link that is served: a request gets one more second for each so many bytes."},
        limits.min_bytes_per_s
    );
}

void load_gateway_times(ConfigFile& file, gateway::ServerLimits& limits) {
    const auto time = [&]<typename Duration>(
                          const Setting& setting, Duration& limit, std::int64_t max = 3'600'000
                      ) {
        std::int64_t value = limit.count();
        file.load(setting, value, 1, max);
        limit = Duration(value);
    };
    time(
        {"gateway.handshake_ms",
         "The time limit of a TLS handshake. The wait in the queue before it may take twice as "
         "long."},
        limits.handshake_deadline
    );
    time({"gateway.read_ms", "The time limit for reading a request."}, limits.read_deadline);
    time({"gateway.write_ms", "The time limit for writing an answer."}, limits.write_deadline);
    time(
        {"gateway.idle_ms",
         "How long an idle connection stays open. It must be at least 1.5 times "
         "fleet.heartbeat_s."},
        limits.idle_timeout
    );
    time(
        {"gateway.drain_ms", "How long running requests may take after SIGTERM."},
        limits.drain_deadline
    );
    time(
        {"gateway.retry_spread_s", "The longest Retry-After of an overloaded central."},
        limits.retry_spread,
        600
    );
}

void load_backup(ConfigFile& file, BackupSettings& backup) {
    file.load({"backup.dir", "Where backups are kept."}, backup.directory);
    file.load(
        {"backup.keep_days",
         "How long backups are kept, except those that a production change took."},
        backup.keep_days,
        1,
        3'650
    );
    file.load({"backup.jobs", "The parallel connections of a restore."}, backup.jobs, 1, 32);
    file.load(
        {"backup.scratch_url",
         "Another server on which backups are verified.",
         "the database's own"},
        backup.scratch_url
    );
    file.load(
        {"backup.copy_command", "A Bash command that copies {file} off the server."},
        backup.copy_command
    );
    file.load(
        {"backup.copy_timeout_s", "How long that command may take."},
        backup.copy_timeout_s,
        1,
        86'400
    );
    file.load(
        {"backup.revisions",
         "Further directories of revision files to back up, not under /home or /root."},
        backup.revisions
    );
}

void load_page(ConfigFile& file, page::Settings& page) {
    file.load(
        {"page.listen",
         "Turns the page on at this address and port. Beyond the loopback it needs page.cert."},
        page.listen
    );
    file.load(
        {"page.zone", "The time zone of displayed times, and of bars without their own."}, page.zone
    );
    page.zone = pg::unambiguous_zone(page.zone);
    file.load(
        {"page.currency", "The text that is shown after each amount, such as EUR."}, page.currency
    );
    std::string units = "metric";
    file.load(
        {"page.units", "Volumes on the page and at the terminal: metric, us or imperial."}, units
    );
    if (!parse_units(units)) {
        file.refuse("page.units isn't metric, us or imperial", "write one of these three words");
    }
    page.units = parse_units(units).value_or(Units::metric);
    file.load(
        {"page.mask_cards",
         "The role `see` gets only the end of a card's number. New setups turn this on."},
        page.masks_cards
    );
    file.load({"page.cert", "The page's certificate, a PEM file."}, page.certificate);
    file.load({"page.key", "The key of page.cert."}, page.key);
    file.load(
        {"page.database_url", "The database URL with which the page connects.", "that of `serve`"},
        page.database_url
    );
    file.load(
        {"page.url", "The address that browsers see. It is required behind any proxy."}, page.url
    );
    if (page.url.ends_with('/')) {
        page.url.pop_back();
    }
    file.load({"page.proxy_ca", "The CA of a proxy that logs people in."}, page.proxy_ca);
    file.load({"page.proxy_name", "The name in that proxy's client certificate."}, page.proxy_name);
    file.load(
        {"page.session_minutes", "How long a login lasts."},
        page.session_minutes,
        1,
        std::int64_t{30} * 24 * 60
    );
    file.load(
        {"page.cache_s", "How long the start page's figures are reused."}, page.cache_s, 0, 60
    );
}

void load_change_roles(ConfigFile& file, change::Settings& change) {
    file.load(
        {"change.freeze_role",
         "A database role, such as the backend's, that is read-only while a change holds pours "
         "back."},
        change.freeze_role
    );
    file.load(
        {"change.keep_frozen",
         "Keeps change.freeze_role read-only also while a failed change has paused settling."},
        change.keep_frozen
    );
    file.load(
        {"change.app_role", "The backend's role, whose grants each change renews."}, change.app_role
    );
    file.load(
        {"change.gateway_role", "The role of `serve`, whose grants each change renews."},
        change.gateway_role
    );
    file.load(
        {"change.page_role", "The page's role, whose grants each change renews."}, change.page_role
    );
}

void load_change(ConfigFile& file, change::Settings& change) {
    constexpr std::int64_t most_hours = std::int64_t{24} * 365;
    file.load({"change.dir", "Where the records of changes are kept."}, change.directory);
    file.load(
        {"change.contacts", "Whom to call if a migration fails. Production needs one."},
        change.contacts
    );
    std::erase_if(change.contacts, [](const std::string& contact) {
        return contact.find_first_not_of(" \t") == std::string::npos;
    });
    file.load(
        {"change.one_person", "Lets one person write, review, approve and run a change."},
        change.one_person
    );
    file.load(
        {"change.people", "How many different people must take part in a change."},
        change.people,
        1,
        4
    );
    file.load(
        {"change.ci_users", "System users that may name a person in TAPLINE_ACTOR."},
        change.ci_users
    );
    file.load({"change.smoke", "SELECT statements that must give true after a run."}, change.smoke);
    file.load(
        {"change.carry", "The tables whose new rows a rollback by restore keeps."}, change.carry
    );
    file.load(
        {"change.backup_age_h", "The age from which a backup is too old."},
        change.backup_age_h,
        1,
        most_hours
    );
    file.load(
        {"change.rehearsal_age_h", "The age from which a rehearsal is repeated."},
        change.rehearsal_age_h,
        1,
        most_hours
    );
    file.load(
        {"change.growth_percent", "How much a table may grow before the rehearsal is repeated."},
        change.growth_percent,
        0,
        1'000
    );
    file.load(
        {"change.lock_limit_ms",
         "A revision that lint blocks only for its locks may run if its rehearsal took less than "
         "this; 0 turns this off."},
        change.lock_limit_ms,
        0,
        600'000
    );
    load_change_roles(file, change);
}

void load_monitoring(ConfigFile& file, change::Settings& change) {
    change.receivers = webhook::read_receivers(file, "change");
    for (const std::string event : change::notice_events) {
        const std::string key = "change.texts." + event;
        file.describe({key, fmt::format("Your own text for the notice `{}`.", event), "built in"});
        if (const auto text = file.text(key)) {
            change.texts[event] = *text;
        }
    }
    file.load(
        {"change.watch.failing_percent",
         "A monitored change fails if the share of failed transactions or requests rises by so "
         "many points."},
        change.failing_percent,
        1,
        100
    );
    file.load(
        {"change.watch.slower_ask_percent",
         "A monitored change stops for a decision if settling or statements get this much slower."},
        change.slower_ask_percent,
        1,
        10'000
    );
    file.load(
        {"change.watch.slower_warn_percent",
         "A monitored change warns if settling or statements get this much slower."},
        change.slower_warn_percent,
        1,
        10'000
    );
}

void load_rekey(ConfigFile& file, change::RekeyMatrix& matrix) {
    const auto load = [&file](
                          const std::string& name,
                          const std::string& when,
                          change::Reaction& reaction
                      ) {
        const auto& words = change::reaction_words;
        std::string word = words[static_cast<int>(reaction)];
        file.load({"change.rekey." + name, "A key conversion's reaction if " + when + "."}, word);
        const auto* found = std::find(std::next(words), std::end(words), word);
        if (found == std::end(words)) {
            file.refuse(
                fmt::format("change.rekey.{} can't be '{}'", name, word),
                "write warn, ask, back_phase or back_all"
            );
            return;
        }
        reaction = static_cast<change::Reaction>(found - words);
    };
    load("broken", "there are orphans, unpaired rows or disabled triggers", matrix.broken);
    load("refused", "three connections in a row are refused", matrix.refused);
    load("failing", "failures rise by change.watch.failing_percent", matrix.failing);
    load("much_slower", "times rise by change.watch.slower_ask_percent", matrix.much_slower);
    load("slower", "times rise by change.watch.slower_warn_percent", matrix.slower);
    load("large_index", "an index over 1 MiB is too large", matrix.large_index);
    file.load(
        {"change.rekey.index_times",
         "An index is too large at this many times its former size, or the size of the index that "
         "it replaces."},
        matrix.index_times,
        2,
        1'000
    );
    file.load(
        {"change.rekey.every_s", "How often a key conversion is checked."}, matrix.every_s, 1, 3'600
    );
}

}  // namespace

Settings load_settings(ConfigFile& file) {
    Settings settings;
    load_server(file, settings);
    load_tls(file, settings.tls);
    load_page(file, settings.page);
    load_backup(file, settings.backup);
    bool host_protects_data = false;
    file.load(
        {"backup.host_protects_data",
         "States that your database provider protects the data against a dead disk."},
        host_protects_data
    );
    load_change(file, settings.change);
    load_monitoring(file, settings.change);
    load_rekey(file, settings.change.rekey);
    settings.alerts = alerts::read_settings(file, settings.change.receivers);
    settings.alerts.policy = {
        settings.change.backup_age_h,
        settings.alerts.ignore,
        !settings.backup.copy_command.empty(),
        host_protects_data};
    load_gateway_sizes(file, settings.gateway);
    load_gateway_times(file, settings.gateway);
    file.finish();
    return settings;
}

Settings read_settings(const std::string& path, bool required) {
    try {
        ConfigFile file = ConfigFile::read(path, required);
        Settings settings = load_settings(file);
        settings.page.file = path;
        return settings;
    } catch (const Error& error) {
        throw ::access(path.c_str(), R_OK) == 0 ? with_settings_advice(error) : error;
    }
}

Error with_settings_advice(const Error& error) {
    return Error(
        error.kind(),
        error.code(),
        error.what(),
        error.hint() +
            "\n  Change settings with `sudo tapline-central settings set KEY VALUE` and `settings "
            "unset KEY`"
    );
}

std::string settings_help() {
    ConfigFile empty = ConfigFile::parse("", "");
    static_cast<void>(load_settings(empty));
    return fmt::format("{}\n{}", default_config_path, empty.help_text());
}

}  // namespace tapline::cli
