// Decides whether the tap's program runs. An idle tap makes no calls, so silence says nothing.
// Pure.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "agent/doctor/check.hpp"
#include "agent/doctor/tap_program.hpp"
#include "agent/doctor/unit_state.hpp"

namespace tapline::doctor {

struct TapFacts {
    std::vector<TapProgram> programs;  ///< without SQLite shells
    std::optional<UnitState> unit;     ///< read only after a handover
    std::chrono::microseconds uptime{0};
    bool handed_over = false;
    bool has_endpoint = false;
    bool sees_all_processes = true;
};

/// The check `tap_program`.
[[nodiscard]] Check evaluate_tap_program(const TapFacts& facts);

}  // namespace tapline::doctor
