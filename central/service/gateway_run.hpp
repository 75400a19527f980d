// The sockets of `serve`, from listening to the signal that ends it. Private to central/cli.
#pragma once

#include <atomic>
#include <cstdint>
#include <exception>
#include <optional>
#include <string>

#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>

#include "central/ingest/gateway/pg_backend.hpp"
#include "central/ingest/gateway/routes.hpp"
#include "central/ingest/gateway/server.hpp"
#include "central/metrics/listener.hpp"
#include "central/ops/health/reporter.hpp"
#include "central/service/heartbeat.hpp"
#include "central/service/page_run.hpp"
#include "central/service/service.hpp"

namespace tapline::cli {

/// They outlive the run.
struct GatewayParts {
    settle::Settler& settler;
    gateway::PgBackend& backend;
    health::Reporter& reporter;
    std::string database_url;
};

class GatewayRun {
  public:
    /// Listens at once. options outlive this. Throws as gateway::Server does.
    GatewayRun(
        const ServeOptions& options,
        const std::optional<trust::Material>& material,
        GatewayParts parts
    );

    /// Until SIGTERM or SIGINT, and what is in flight is answered. On SIGHUP the certificates are
    /// read again; bad ones are refused and the old ones stay. One thread: this one. Returns
    /// false if request_stop() has ended it instead.
    [[nodiscard]] bool run();

    /// Makes run() end as after a signal. Any thread may call this.
    void request_stop();

    /// When the server's certificate expires; nullopt without TLS. Any thread may call this.
    [[nodiscard]] std::optional<std::int64_t> certificate_end_s() const {
        const std::int64_t end_s = certificate_end_s_;
        return end_s == 0 ? std::nullopt : std::optional(end_s);
    }

  private:
    [[nodiscard]] gateway::ServerOptions server_options(
        const std::optional<trust::Material>& material
    );
    void use(const trust::Material& material);
    void renew_if_due();
    void schedule_renewal();
    void reload_on_signal();
    void start_metrics();
    void start_page(const std::optional<trust::Material>& material);
    void spawn(boost::asio::awaitable<void> running);
    void stop();

    const ServeOptions& options_;
    GatewayParts parts_;
    boost::asio::io_context io_{1};
    boost::asio::thread_pool parsers_{1};
    Notifier notifier_{process_environment()};
    Heartbeat heartbeat_{io_, parsers_, notifier_};
    gateway::Routes routes_;
    metrics::Metrics metrics_;
    metrics::FleetNumbers fleet_;
    std::atomic<std::int64_t> certificate_end_s_{0};
    gateway::Server server_;
    std::optional<metrics::Listener> listener_;
    std::optional<PageRun> page_;
    boost::asio::signal_set signals_;
    boost::asio::signal_set hangups_;
    std::optional<trust::Material> material_;
    UtcTime renewal_due_;
    boost::asio::steady_timer renewal_timer_{io_};
    bool stopping_ = false;
    int running_ = 0;
    std::exception_ptr failed_;
};

}  // namespace tapline::cli
