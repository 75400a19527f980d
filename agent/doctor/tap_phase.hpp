// Reads the state that the tap's program publishes for its display.
#pragma once

#include <optional>
#include <string>

#include "agent/doctor/tap_program.hpp"

namespace tapline::doctor {

struct TapPhase {
    bool idle = false;  ///< no card is present, the valve is closed and the last pour is written
    std::string updated_at;
};

/// Returns nullopt for a format that we don't know.
[[nodiscard]] std::optional<TapPhase> parse_tap_phase(const std::string& text);

/// Returns nullopt if the program publishes nothing, like the releases before 2026-03-14.
[[nodiscard]] std::optional<TapPhase> read_tap_phase(const Look& look, const TapProgram& program);

}  // namespace tapline::doctor
