#include "central/service/service.hpp"

#include <charconv>
#include <memory>
#include <thread>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_future.hpp>
#include <fmt/format.h>

#include "central/db/access/environment.hpp"
#include "central/db/access/grants.hpp"
#include "central/db/pg/deadlines.hpp"
#include "central/db/pg/embedded.hpp"
#include "central/ingest/gateway/pg_backend.hpp"
#include "central/ingest/settle/quarantine/interruption_finder.hpp"
#include "central/ingest/settle/settler.hpp"
#include "central/ops/alerts/monitor.hpp"
#include "central/ops/alerts/pinger.hpp"
#include "central/ops/doctor/background.hpp"
#include "central/schema/revision/execute.hpp"
#include "central/service/decision_monitor.hpp"
#include "central/service/gateway_run.hpp"
#include "central/service/hold_monitor.hpp"
#include "central/service/schema_wait.hpp"
#include "common/error.hpp"
#include "common/spdlog.hpp"
#include "common/system/periodic_task.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::cli {

namespace {

constexpr std::chrono::seconds supervise_pause{1};
constexpr std::chrono::seconds schema_check_pause{5};
constexpr std::chrono::seconds start_patience{30};
constexpr std::chrono::milliseconds start_pause{500};

void upgrade_new(const revision::LineageSet& set, const std::string& url) {
    revision::RunOptions options;
    options.connect.url = url;
    options.reporter = Reporter([](const std::string& line) { spdlog::info("{}", line); });
    revision::Runner runner(set, options);
    runner.upgrade("heads");
    access::mark_as_dev(runner.session());
}

/// After a power cut both come up at the same time, and PostgreSQL has its log to replay.
void wait_for_database(const std::string& url) {
    pg::ConnectOptions options;
    options.url = url;
    const auto begin = std::chrono::steady_clock::now();
    bool told = false;
    while (!pg::accepts_connections(options)) {
        if (std::chrono::steady_clock::now() - begin >= start_patience) {
            return;
        }
        if (!told) {
            told = true;
            spdlog::warn(
                "PostgreSQL doesn't answer; waiting up to {} s for it", start_patience.count()
            );
        }
        std::this_thread::sleep_for(start_pause);
    }
}

void log_database(const std::string& url, bool is_embedded) {
    pg::Session session({.url = url});
    spdlog::info(
        "the database's environment is {}", to_string(access::environment_of(session).environment)
    );
    if (!is_embedded && access::may_change_schema(session)) {
        spdlog::warn(
            "this role may change the schema, which `serve` doesn't need. Set up a restricted role "
            "with `tapline-central grants --gateway-role ROLE`"
        );
    }
}

ListenAddress parse_address(const std::string& text, const std::string& where, int example) {
    const std::size_t colon = text.rfind(':');
    ListenAddress address{text.substr(0, colon == std::string::npos ? 0 : colon), 0};
    const std::string port = colon == std::string::npos ? "" : text.substr(colon + 1);
    const auto [end, failure] =
        std::from_chars(port.data(), port.data() + port.size(), address.port);
    if (failure != std::errc{} || end != port.data() + port.size() || address.host.empty()) {
        throw Error(
            ErrorKind::usage,
            "listen_address",
            fmt::format("{}: '{}' isn't HOST:PORT with a port up to 65535", where, text),
            fmt::format("write it as 127.0.0.1:{}", example)
        );
    }
    if (address.host == "localhost") {
        address.host = "127.0.0.1";
    }
    if (address.host.starts_with('[') && address.host.ends_with(']')) {
        address.host = address.host.substr(1, address.host.size() - 2);
    }
    return address;
}

/// Blocks for the answer of /readyz, which takes at most 2.5 s.
bool is_ready(gateway::PgBackend& backend) {
    boost::asio::io_context io;
    auto obstacle = boost::asio::co_spawn(io, backend.obstacle(), boost::asio::use_future);
    io.run();
    return !obstacle.get();
}

settle::SettleOptions settle_options_for(const ServeOptions& options, const std::string& url) {
    settle::SettleOptions settling;
    settling.database_url = url;
    settling.price_from_journal = options.price_from_journal;
    settling.guess_uncertain = options.guess_uncertain;
    settling.sessions = options.settle_sessions;
    settling.idle_work = [finder = settle::InterruptionFinder()](pg::Session& session) mutable {
        finder.run(session);
    };
    return settling;
}

central_doctor::BackgroundChecks background_checks(
    const ServeOptions& options,
    const std::string& url,
    const std::string& name,
    const alerts::Pinger& pinger
) {
    central_doctor::Scope scope = options.checks;
    scope.own_checks.emplace_back([&pinger] { return pinger.result(); });
    scope.database = [url] { return pg::parse_database_url(url, "DATABASE_URL"); };
    return {scope, name, std::chrono::seconds(3 * options.alerts.check_s)};
}

/// Listens and settles. Returns false after a signal, and true if the schema has fallen behind.
bool serve_current_schema(
    const ServeOptions& options,
    const std::string& url,
    const std::optional<trust::Material>& material,
    alerts::Monitor& monitor
) {
    check_before_serving(url);
    log_database(url, options.embedded.has_value());
    // A revoked device must stay out from the first moment after a restore.
    DecisionMonitor decisions(url, options.backups);
    decisions.check();
    const PeriodicTask decision_checks(DecisionMonitor::period, [&] { decisions.check(); });
    bool is_signalled = false;
    settle::Settler settler(settle_options_for(options, url));
    {
        gateway::PgBackendOptions backend_options;
        backend_options.database_url = url;
        backend_options.max_requests = options.limits.max_requests;
        backend_options.schema_check = obstacle_in_schema;
        gateway::PgBackend backend(settler, std::move(backend_options));
        const std::string name = health::central_name(options.listen.host, options.listen.port);
        health::Reporter reporter(url, name, options.watched_directories, options.alerts.ignore);
        GatewayRun gateway(options, material, GatewayParts{settler, backend, reporter, url});
        reporter.report_if_due();
        const PeriodicTask reports(health::Reporter::period, [&] { reporter.report_if_due(); });
        const alerts::Pinger pinger(options.alerts, [&backend] { return is_ready(backend); });
        auto checks = background_checks(options, url, name, pinger);
        const PeriodicTask own_checks(checks.tick, [&checks] { checks.run_if_due(); });
        const PeriodicTask alert_checks(std::chrono::seconds(options.alerts.check_s), [&] {
            monitor.check(gateway.certificate_end_s());
        });
        const PeriodicTask schema_checks(schema_check_pause, [&] {
            if (has_fallen_behind(url)) {
                gateway.request_stop();
            }
        });
        is_signalled = gateway.run();
    }
    settler.stop();
    return !is_signalled;
}

}  // namespace

bool is_loopback(const ListenAddress& address) {
    return address.host == "::1" || address.host.starts_with("127.");
}

ListenAddress parse_listen(const std::string& text, bool tls, const std::string& where) {
    ListenAddress address = parse_address(text, where, 8080);
    if (!tls && !is_loopback(address)) {
        throw Error(
            ErrorKind::refused,
            "listen_beyond_loopback",
            fmt::format("{}: '{}' can be reached from other machines, without TLS", where, text),
            "make certificates with `tapline-central tls init --name HOST` and serve with --tls "
            "DIR, or listen on 127.0.0.1 or [::1]"
        );
    }
    return address;
}

ListenAddress parse_metrics(const std::string& text, const std::string& where) {
    ListenAddress address = parse_address(text, where, 9464);
    if (!is_loopback(address)) {
        throw Error(
            ErrorKind::refused,
            "metrics_beyond_loopback",
            fmt::format("{}: '{}' can be reached from other machines", where, text),
            "metrics are served on loopback only, even with TLS: use 127.0.0.1:9464, and collect "
            "them on this machine"
        );
    }
    return address;
}

void serve(const ServeOptions& options) {
    forbid_core_dumps();
    std::unique_ptr<pg::EmbeddedServer> embedded;
    std::string url = options.database_url;
    std::optional<trust::Material> material;
    if (options.tls) {
        material = trust::load(options.tls->paths);
    }
    if (options.embedded) {
        embedded = std::make_unique<pg::EmbeddedServer>(*options.embedded);
        url = embedded->url();
        if (embedded->is_new()) {
            upgrade_new(revision::load_lineages({}), url);
            embedded->setup_done();
        }
    }
    try {
        const pg::ServiceDeadlines deadlines;
        alerts::Monitor monitor(options.alerts, url);
        wait_for_database(url);
        std::optional<PeriodicTask> supervisor;
        if (embedded) {
            supervisor.emplace(supervise_pause, [&embedded] { embedded->ensure_running(); });
        }
        HoldMonitor holds(url);
        const PeriodicTask hold_checks(HoldMonitor::period, [&holds] { holds.check(); });
        while (wait_for_deploy(url, monitor) &&
               serve_current_schema(options, url, material, monitor)) {
        }
    } catch (...) {
        if (embedded) {
            embedded->stop();
        }
        throw;
    }
    if (embedded) {
        embedded->stop();
    }
    spdlog::info("stopped");
}

}  // namespace tapline::cli
