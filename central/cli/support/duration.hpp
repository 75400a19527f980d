// Parses durations given on the command line.
#pragma once

#include <chrono>
#include <string>

namespace tapline::cli {

/// "90s", "30m", "2h", "7d". Throws Error{usage, "time"} for anything else and what is out of
/// bounds.
[[nodiscard]] std::chrono::seconds read_duration(
    const std::string& text, std::chrono::seconds least, std::chrono::seconds most
);

}  // namespace tapline::cli
