// Runs the steps of a handover in order and reports each as a check.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "agent/doctor/check.hpp"

namespace tapline::handover {

struct Step {
    const char* id;
    std::function<std::string()> run;  ///< returns what it did, or throws an Error
};

/// Stops at the first Error and returns its code. Returns an empty text if every step succeeded.
[[nodiscard]] std::string run_steps(const std::vector<Step>& steps, const doctor::Tell& report);

/// Returns the code of a failed step if scripts can act on it, and `otherwise` for the rest.
[[nodiscard]] std::string outcome_code(const std::string& failure, const char* otherwise);

}  // namespace tapline::handover
