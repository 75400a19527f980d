// Runs systemctl, with a limit of two minutes per call.
#pragma once

#include <string>
#include <vector>

#include "agent/doctor/look.hpp"

namespace tapline::handover {

/// Returns the output without its last newline. Throws Error{refused, "systemctl"} on failure.
std::string systemctl(const doctor::Look& look, const std::vector<std::string>& arguments);

/// `state` is "active" or "enabled".
[[nodiscard]] bool unit_is(
    const doctor::Look& look, const std::string& state, const std::string& unit
);

[[nodiscard]] std::string unit_property(
    const doctor::Look& look, const std::string& unit, const std::string& name
);

}  // namespace tapline::handover
