#include "central/cli/serve.hpp"

#include <algorithm>
#include <memory>

#include "central/cli/check_settings.hpp"
#include "central/cli/support/credentials.hpp"
#include "central/cli/support/doctor_scope.hpp"
#include "central/cli/web/page_options.hpp"
#include "central/ops/health/reporter.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/service/failed_start.hpp"
#include "central/service/service.hpp"
#include "central/web/data/people.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::cli {

namespace {

constexpr const char* default_listen = "127.0.0.1:8080";

/// The flags, else the file, else systemd's credentials; nullopt: no TLS.
std::optional<TlsOptions> tls_options(
    const ServeFlags& flags, const Settings& settings, const Environment& environment
) {
    const TlsSettings& file = settings.tls;
    const bool by_flags = !flags.tls.directory.empty() || !flags.tls.certificate.empty();
    const TlsSettings& from = by_flags ? flags.tls : file;
    TlsOptions options;
    options.lifetime = std::chrono::seconds(file.lifetime_s);
    options.grace = std::chrono::seconds(file.grace_s);
    if (from.directory.empty() && from.certificate.empty()) {
        const auto handed = credential_tls(environment);
        options.paths = handed.value_or(trust::Paths{});
        options.by_systemd = true;
        return handed ? std::optional(options) : std::nullopt;
    }
    if (!from.directory.empty()) {
        options.paths = trust::paths_in(from.directory);
        return options;
    }
    if (from.key.empty() || from.ca.empty()) {
        throw Error(
            ErrorKind::usage,
            "tls_files",
            "a certificate was given without its key or without the CA certificate",
            "give --tls-cert, --tls-key and --tls-ca together, or --tls DIR"
        );
    }
    options.paths = trust::Paths{from.certificate, from.key, from.ca, from.ca_key};
    return options;
}

/// Where an address was written, for who has to correct it.
std::string place_of_flag(
    const Context& context, const std::string& flag, const std::string& setting
) {
    if (!flag.empty()) {
        return "--" + setting;
    }
    return setting + " in " + context.config_file();
}

/// Throws for every mistake in the settings that can be seen without the database. Only the
/// service gets systemd's credentials, so a check from outside assumes that it has those in
/// /etc/tapline.
ServeOptions serve_options(const Context& context, const ServeFlags& flags) {
    const Settings& settings = context.settings();
    ServeOptions options;
    std::string listen = flags.listen.empty() ? settings.listen : flags.listen;
    options.tls = tls_options(flags, settings, context.environment);
    std::error_code unreadable;
    const bool may_get_tls =
        flags.check &&
        (std::filesystem::exists(context.beside_config("tls/server.pem"), unreadable) || unreadable
        );
    options.listen = parse_listen(
        listen.empty() ? default_listen : listen,
        options.tls || may_get_tls || flags.may_get_tls,
        place_of_flag(context, flags.listen, "listen")
    );
    options.price_from_journal = settings.price_from_journal;
    options.guess_uncertain = settings.guess_uncertain;
    options.settle_sessions = static_cast<std::size_t>(settings.settle_sessions);
    options.routes.heartbeat = std::chrono::seconds(settings.heartbeat_s);
    options.routes.pace.per_second = settings.journals_per_s;
    options.routes.pace.session =
        std::max<std::chrono::milliseconds>(3 * options.routes.heartbeat, std::chrono::minutes(10));
    options.limits = settings.gateway;
    const std::string metrics = flags.metrics.empty() ? settings.metrics : flags.metrics;
    if (!metrics.empty()) {
        options.metrics = parse_metrics(metrics, place_of_flag(context, flags.metrics, "metrics"));
    }
    options.page = page_options(context, flags.page, flags.check);
    options.alerts = settings.alerts;
    options.checks = doctor_scope(context);
    options.alerts.state_directory = context.environment("STATE_DIRECTORY").value_or("");
    options.backups = settings.backup.directory;
    options.watched_directories = {settings.backup.directory, settings.change.directory};
    return options;
}

void choose_database(const Context& context, const ServeFlags& flags, ServeOptions& options) {
    if (flags.embedded.empty()) {
        options.database_url = context.database().url;
    } else if (context.find_database(context.settings())) {
        throw Error(
            ErrorKind::usage,
            "two_databases",
            "--embedded is given, and another database is named as well",
            "unset DATABASE_URL and POSTGRES_*, or leave --embedded out"
        );
    } else {
        options.embedded = flags.embedded;
        options.watched_directories.push_back(flags.embedded);
    }
}

void run_serve_check(const Context& context, const ServeFlags& given) {
    // The package's upgrade runs this without the flags that a drop-in gives the service.
    ServeFlags flags = given;
    flags.may_get_tls = flags.listen.empty();
    set_log_level(context.settings().log_level);
    // The database comes first, because the package's upgrade acts on its refusal.
    check_before_serving(context.database().url);
    if (const auto page = serve_options(context, flags).page) {
        pg::Session session(context.connect_options());
        page::require_zone(session, page->settings);
    }
}

void run_serve(const Context& context, const ServeFlags& flags) {
    const auto began = std::chrono::steady_clock::now();
    change::set_reporter(nullptr);  // what the page's actions report goes to the log
    ServeOptions options;
    try {
        set_log_level(context.settings().log_level);
        options = serve_options(context, flags);
        options.checks.own_checks.push_back(watch_settings(context, flags));
        choose_database(context, flags, options);
        serve(options);
    } catch (const Error& error) {
        handle_failed_start(error, context.alert_settings(), options.database_url, began);
        throw;
    } catch (const std::exception& other) {
        const Error error(ErrorKind::bug, "internal", other.what());
        handle_failed_start(error, context.alert_settings(), options.database_url, began);
        throw;
    }
}

}  // namespace

void check_serve_settings(const Context& context, ServeFlags flags) {
    flags.check = true;
    const auto page = serve_options(context, flags).page;
    if (!page || page->settings.zone == "UTC") {
        return;
    }
    try {
        pg::Session session = health::connect_for_checks(context.database().url, program_name);
        page::require_zone(session, page->settings);
    } catch (const Error& error) {
        // A database that is away or unnamed is the finding of another check.
        if (error.code() == "bad_zone") {
            throw;
        }
    }
}

void add_serve_verb(Command& app, Context& context) {
    const auto flags = std::make_shared<ServeFlags>();
    Command* verb = app.add_subcommand("serve", "receive pours and settle them");
    add_common_options(*verb, context);
    verb->add_option(
            "--listen", flags->listen, "local address to listen on, default 127.0.0.1:8080"
    )
        ->type_name("HOST:PORT");
    verb->add_option("--metrics", flags->metrics, "loopback address for GET /metrics; default: off")
        ->type_name("HOST:PORT");
    verb->add_option("--page", flags->page, "address of the web page; default: off")
        ->type_name("HOST:PORT");
    verb->add_option(
            "--embedded",
            flags->embedded,
            "run a private PostgreSQL in this directory; a new one is set up automatically"
    )
        ->type_name("DIR");
    verb->add_option(
            "--tls", flags->tls.directory, "enable TLS with the directory that `tls init` wrote"
    )
        ->type_name("DIR");
    verb->add_option(
            "--tls-cert", flags->tls.certificate, "enable TLS with your own server certificate"
    )
        ->type_name("FILE");
    verb->add_option("--tls-key", flags->tls.key, "the private key of --tls-cert")
        ->type_name("FILE");
    verb->add_option("--tls-ca", flags->tls.ca, "the CA certificate for the server and devices")
        ->type_name("FILE");
    verb->add_option(
            "--tls-ca-key", flags->tls.ca_key, "the CA's private key, required to enrol devices"
    )
        ->type_name("FILE");
    verb->add_flag(
            "--check",
            flags->check,
            "only check the settings and the database; exit 2 or 3 if it wouldn't start"
    )
        ->excludes("--embedded");
    verb->footer(
        {.examples =
             {"DATABASE_URL=postgresql://bar@db/bar tapline-central serve",
              "tapline-central serve --embedded /var/lib/tapline/central",
              "tapline-central serve --listen 0.0.0.0:8443 --tls /etc/tapline/tls"}}
    );
    verb->callback([&context, flags] {
        (flags->check ? run_serve_check : run_serve)(context, *flags);
    });
}

}  // namespace tapline::cli
