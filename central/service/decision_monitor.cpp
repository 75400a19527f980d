#include "central/service/decision_monitor.hpp"

#include <utility>

#include "central/ingest/decisions/repeat.hpp"
#include "common/error.hpp"
#include "common/one_line.hpp"
#include "common/spdlog.hpp"

namespace tapline::cli {

void DecisionMonitor::check() {
    try {
        pg::Session session({database_url_, "tapline decisions", std::chrono::seconds(3)});
        keeper_.keep(session);
        decisions::repeat_lost_decisions(session, decisions::Retry::when_due);
        has_warned_ = false;
    } catch (const std::exception& failure) {
        // Settling already logs a lost database.
        const auto* error = dynamic_cast<const Error*>(&failure);
        const bool is_away = error != nullptr && error->kind() == ErrorKind::unreachable;
        if (!is_away && !std::exchange(has_warned_, true)) {
            spdlog::warn("decisions can't be kept or repeated now: {}", one_line(failure.what()));
        }
    }
}

}  // namespace tapline::cli
