#include "central/service/gateway_run.hpp"

#include <algorithm>
#include <csignal>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>

#include "common/error.hpp"
#include "common/spdlog.hpp"

namespace tapline::cli {

namespace {

namespace asio = boost::asio;

constexpr std::chrono::hours warn_before_end{30 * 24};
/// The date is polled, because the clock may be set.
constexpr std::chrono::seconds renewal_poll{5};
constexpr std::chrono::hours renewal_retry{24};

/// Which route took how long.
asio::awaitable<http::Response> measured(
    gateway::Routes& routes, metrics::Metrics& metrics, http::Request request
) {
    const auto route = gateway::route_of(request.target);
    const auto began = std::chrono::steady_clock::now();
    http::Response response = co_await routes.handle(std::move(request));
    metrics.request(route, response.status, std::chrono::steady_clock::now() - began);
    co_return response;
}

gateway::ServerTls server_tls(const trust::Material& material) {
    return {material.server_key, material.server_chain, material.roots};
}

std::shared_ptr<const fleet::Issuer> issuer_of(
    const TlsOptions& options, const trust::Material& material
) {
    if (!material.authority) {
        return nullptr;
    }
    return std::make_shared<const fleet::Issuer>(fleet::Issuer{
        *material.authority, material.roots, options.lifetime, options.grace});
}

}  // namespace

GatewayRun::GatewayRun(
    const ServeOptions& options, const std::optional<trust::Material>& material, GatewayParts parts
)
    : options_(options),
      parts_(std::move(parts)),
      routes_(parts_.backend, parsers_.get_executor(), options.routes),
      fleet_(parts_.database_url),
      server_(
          io_.get_executor(),
          server_options(material),
          [this](http::Request request) {
              routes_.set_handshakes_queued(server_.load().handshakes_waiting > 0);
              return measured(routes_, metrics_, std::move(request));
          }
      ),
      signals_(io_, SIGTERM, SIGINT),
      hangups_(io_) {
    routes_.watch(
        [this](std::size_t rows, const settle::Outcome& outcome, std::chrono::nanoseconds took) {
            metrics_.batch(rows, outcome, took);
        }
    );
    if (options_.page) {
        start_page(material);
    }
    if (material) {
        use(*material);
        renew_if_due();
        schedule_renewal();
        hangups_.add(SIGHUP);
        reload_on_signal();
    }
    if (options_.metrics) {
        start_metrics();
    }
}

gateway::ServerOptions GatewayRun::server_options(const std::optional<trust::Material>& material) {
    gateway::ServerOptions made;
    static_cast<gateway::ServerLimits&>(made) = options_.limits;
    made.address = options_.listen.host;
    made.port = options_.listen.port;
    // A connection outlives the pause between two heartbeats, or each would cost a handshake.
    made.idle_timeout =
        std::max<std::chrono::milliseconds>(made.idle_timeout, options_.routes.heartbeat * 3 / 2);
    if (material) {
        made.tls = server_tls(*material);
    }
    return made;
}

/// What of the certificates isn't the listening socket's.
void GatewayRun::use(const trust::Material& material) {
    parts_.backend.use(issuer_of(*options_.tls, material));
    const std::string issuer_id = material.authority ? pki::root_id(material.authority->root) : "";
    parts_.backend.use_roots({material.roots, pki::root_ids(material.roots), issuer_id});
    const auto end = pki::Certificate::from_pem(material.server_chain).not_after();
    certificate_end_s_ =
        std::chrono::duration_cast<std::chrono::seconds>(end.time_since_epoch()).count();
    if (page_) {
        page_->use_fleet(material);
    }
    parts_.reporter.use(material);
    material_ = material;
    renewal_due_ = end - trust::server_renewal_margin;
}

/// Where the files are read-only, as systemd's credentials are, each start renews again.
void GatewayRun::renew_if_due() {
    const UtcTime now = SystemClock().now_utc();
    if (now < renewal_due_) {
        return;
    }
    renewal_due_ = now + renewal_retry;
    const trust::Material before = *material_;
    try {
        if (const auto extended = trust::extend_if_due(before, now)) {
            server_.use(server_tls(*extended));
            use(*extended);
            spdlog::info("the server's certificate is renewed");
            if (!options_.tls->by_systemd) {
                trust::store_extended(options_.tls->paths, before, *extended);
            }
        }
    } catch (const Error& failure) {
        spdlog::warn("the file of the server's certificate stays as it was: {}", failure.what());
    }
    const auto end = pki::Certificate::from_pem(material_->server_chain).not_after();
    if (end < now + warn_before_end) {
        spdlog::warn(
            "the server's certificate expires at {}: run tapline-central tls renew, or tls rotate "
            "if the CA expires too",
            format_utc(end)
        );
    }
}

void GatewayRun::schedule_renewal() {
    renewal_timer_.expires_after(renewal_poll);
    renewal_timer_.async_wait([this](const boost::system::error_code& cancelled) {
        if (!cancelled && !stopping_) {
            renew_if_due();
            schedule_renewal();
        }
    });
}

void GatewayRun::reload_on_signal() {
    hangups_.async_wait([this](const boost::system::error_code& cancelled, int) {
        if (cancelled) {
            return;
        }
        if (options_.tls->by_systemd) {
            spdlog::warn(
                "SIGHUP: systemd passes certificates only at startup. To reload them, run "
                "systemctl restart tapline-central"
            );
            reload_on_signal();
            return;
        }
        try {
            const auto material = trust::load(options_.tls->paths);
            server_.use(server_tls(material));
            use(material);
            renew_if_due();
            spdlog::info("SIGHUP: new connections get the reloaded certificates");
        } catch (const Error& failure) {
            spdlog::error("SIGHUP: the certificates stay as they were: {}", failure.what());
        }
        reload_on_signal();
    });
}

void GatewayRun::start_metrics() {
    const auto& at = *options_.metrics;
    listener_.emplace(io_.get_executor(), at.host, at.port, metrics_, fleet_);
    listener_->use([this] {
        metrics::Moment moment;
        moment.tally = server_.tally();
        moment.load = server_.load();
        moment.settle_queue = parts_.settler.waiting();
        moment.question_queue = parts_.backend.waiting();
        moment.certificate_end_s = certificate_end_s();
        if (page_) {
            moment.page = page_->gauges();
        }
        return moment;
    });
    spdlog::info("metrics at http://{}:{}/metrics", at.host, listener_->port());
}

void GatewayRun::start_page(const std::optional<trust::Material>& material) {
    page::Options options = *options_.page;
    options.gauges = options_.metrics.has_value();
    if (options.settings.database_url.empty()) {
        options.settings.database_url = parts_.database_url;
    }
    page_.emplace(std::move(options), material, options_.listen.port, parts_.reporter);
}

void GatewayRun::spawn(asio::awaitable<void> running) {
    ++running_;
    asio::co_spawn(io_, std::move(running), [this](std::exception_ptr failure) {
        if (failure) {
            failed_ = std::move(failure);
            stop();
        }
        if (--running_ == 0) {
            signals_.cancel();
        }
    });
}

void GatewayRun::stop() {
    heartbeat_.stop();
    server_.stop();
    if (listener_) {
        listener_->stop();
    }
    hangups_.cancel();
    stopping_ = true;
    renewal_timer_.cancel();
}

void GatewayRun::request_stop() {
    asio::post(io_, [this] { stop(); });
}

bool GatewayRun::run() {
    bool is_signalled = false;
    signals_.async_wait([&](const boost::system::error_code& failure, int signal) {
        if (!failure) {
            spdlog::info("signal {}: finishing the requests in flight, then stopping", signal);
            is_signalled = true;
            notifier_.stopping();
            stop();
        }
    });
    spawn(server_.run());
    if (listener_) {
        spawn(listener_->run());
    }
    spdlog::info(
        "listening on {}:{}{}",
        options_.listen.host,
        server_.port(),
        options_.tls ? " with TLS" : ""
    );
    notifier_.ready();
    heartbeat_.start();
    io_.run();
    parsers_.join();
    if (failed_) {
        std::rethrow_exception(failed_);
    }
    return is_signalled;
}

}  // namespace tapline::cli
