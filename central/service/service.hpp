// `serve`: wires gateway, settling and, when asked for, a private PostgreSQL.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "central/ingest/gateway/limits.hpp"
#include "central/ingest/gateway/routes.hpp"
#include "central/ingest/trust/files.hpp"
#include "central/ops/alerts/settings.hpp"
#include "central/ops/doctor/doctor.hpp"
#include "central/service/start_checks.hpp"
#include "central/web/service.hpp"

namespace tapline::cli {

struct ListenAddress {
    std::string host;
    std::uint16_t port = 0;
};

[[nodiscard]] bool is_loopback(const ListenAddress& address);

/// "127.0.0.1:8080", "[::1]:8080", "localhost:8080". Throws Error{usage, "listen_address"}, and
/// Error{refused, "listen_beyond_loopback"} for an address that others could reach, unless there is
/// TLS: whoever could connect could report pours. where: the option, or the setting and its file.
[[nodiscard]] ListenAddress parse_listen(
    const std::string& text, bool tls = false, const std::string& where = "--listen"
);
/// The same; Error{refused, "metrics_beyond_loopback"}, whether there is TLS or not.
[[nodiscard]] ListenAddress parse_metrics(
    const std::string& text, const std::string& where = "--metrics"
);

struct TlsOptions {
    trust::Paths paths;
    bool by_systemd = false;          ///< its credentials, which it copies at the start only
    std::chrono::seconds lifetime{};  ///< of a device's certificate
    std::chrono::seconds grace{};     ///< how long an ended one can be renewed
};

struct ServeOptions {
    ListenAddress listen;
    std::string database_url;                       ///< empty with `embedded`
    std::optional<std::filesystem::path> embedded;  ///< directory of a private PostgreSQL
    bool price_from_journal = false;
    bool guess_uncertain = false;
    std::size_t settle_sessions = 0;  ///< as SettleOptions::sessions
    std::optional<TlsOptions> tls;    ///< read again on SIGHUP
    gateway::RouteRules routes;
    gateway::ServerLimits limits;
    std::optional<ListenAddress> metrics;  ///< of the loopback
    std::optional<page::Options> page;
    alerts::Settings alerts;
    central_doctor::Scope checks;  ///< its database is replaced by the one that is served
    std::filesystem::path backups;                 ///< where the file of decisions is kept
    std::vector<std::string> watched_directories;  ///< for their free space
};

/// Serves until SIGTERM or SIGINT, then drains: requests in flight are answered, nothing new is
/// taken. It doesn't listen while tapline's schema awaits `deploy`. Throws the other errors of
/// start_checks.hpp, and those of EmbeddedServer and gateway::Server.
void serve(const ServeOptions& options);

}  // namespace tapline::cli
