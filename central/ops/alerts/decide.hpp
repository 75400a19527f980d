// Decides which problems are announced now, and which are reported as resolved. Pure.
// Times are seconds since 1970 by PostgreSQL's clock.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "central/ops/alerts/settings.hpp"
#include "central/ops/health/problems.hpp"

namespace tapline::alerts {

/// A resolved alert is kept for an hour, to notice a problem that comes and goes.
enum class Phase { pending, firing, resolved };

struct Alert {
    std::string code;     ///< Problem::kind
    std::string subject;  ///< Problem::key
    std::string bar{};
    std::string device{};
    std::string summary{};
    Phase phase = Phase::pending;
    std::int64_t began_s = 0;    ///< its delay counts from here
    std::int64_t cleared_s = 0;  ///< 0 while the problem lasts
    bool recurring = false;
    /// The highest that was announced.
    std::optional<ProblemSeverity> severity{};

    bool operator==(const Alert&) const = default;
};

/// By code and subject.
using Alerts = std::map<std::pair<std::string, std::string>, Alert>;

struct Situation {
    health::State state;
    std::vector<health::Problem> problems;
    std::int64_t resumed_s = 0;  ///< the end of central's last downtime; 0 if none is known
};

struct News {
    std::vector<health::Problem> begun;
    std::vector<Alert> ended;
};

/// Brings the alerts up to date, and returns what must be sent.
[[nodiscard]] News advance(Alerts& alerts, const Situation& situation, const Settings& settings);

}  // namespace tapline::alerts
