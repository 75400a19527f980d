// Finds the systemd unit of the tap's program, and the backend that the unit is configured for.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "agent/doctor/tap_program.hpp"

namespace tapline::handover {

struct Tap {
    doctor::Look look;
    std::filesystem::path journal;
    std::string unit;  ///< empty if the program has no unit of its own

    /// The unit's running processes; without a unit, all of the journal's tap programs.
    [[nodiscard]] std::vector<doctor::TapProgram> programs() const;
};

[[nodiscard]] Tap find_tap(const doctor::Look& look, const std::filesystem::path& journal);

/// Returns the SERVER_URL that the unit's next start would have without tapline's drop-in, or an
/// empty text. It may contain a password, so don't print it.
[[nodiscard]] std::string configured_backend(const doctor::Look& look, const std::string& unit);

}  // namespace tapline::handover
