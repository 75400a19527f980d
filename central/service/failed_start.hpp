// What `serve` does before it exits with an error.
#pragma once

#include <chrono>
#include <string>

#include "central/ops/alerts/settings.hpp"
#include "common/error.hpp"

namespace tapline::cli {

/// Announces the error to the webhooks. If systemd has just restarted a failed `serve`, it then
/// waits until 30 s after `began`. database_url is empty if the start didn't get that far.
void handle_failed_start(
    const Error& error,
    const alerts::Settings& settings,
    const std::string& database_url,
    std::chrono::steady_clock::time_point began
);

}  // namespace tapline::cli
