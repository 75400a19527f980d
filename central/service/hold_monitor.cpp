#include "central/service/hold_monitor.hpp"

#include "central/ingest/hold/hold.hpp"
#include "common/spdlog.hpp"

namespace tapline::cli {

namespace {

constexpr auto checks_per_alert = std::chrono::minutes(5) / HoldMonitor::period;

}  // namespace

HoldMonitor::HoldMonitor(const std::string& database_url)
    : connect_{database_url, "tapline holds", std::chrono::seconds(2)} {}

void HoldMonitor::check() {
    try {
        pg::Session session(connect_);
        session.run("SET statement_timeout = '2s'");
        const auto open = hold::peek(session);
        if (!open || !open->paused) {
            paused_checks_ = 0;
        } else if (++paused_checks_ % checks_per_alert == 0) {
            spdlog::error(
                "no pour is charged until {} is finished or undone: see `tapline-central change "
                "status`",
                open->reason
            );
        }
        if (const std::string warning = open ? hold::enforce_deadline(session) : "";
            warning.empty()) {
            frozen_checks_ = 0;
        } else if (frozen_checks_++ % checks_per_alert == 0) {
            spdlog::error("{}", warning);
        }
        failed_checks_ = 0;
    } catch (const Error& error) {
        // Settling already reports a server that is away.
        if (error.kind() != ErrorKind::unreachable && failed_checks_++ % checks_per_alert == 0) {
            spdlog::warn("the deadline of holds can't be enforced: {}", error.what());
        }
    }
}

}  // namespace tapline::cli
