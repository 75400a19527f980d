// Starts central's packaged service.
#pragma once

#include <filesystem>

namespace tapline::setup {

/// Whether systemd runs and knows central's unit. `root` is "/" except in tests.
[[nodiscard]] bool has_service(const std::filesystem::path& root);

/// Enables and restarts the service, and returns once it serves. Throws Error{unreachable,
/// "service_failed"}.
void start_service(const std::filesystem::path& root);

/// Restarts the service if it runs. Throws as start_service().
void restart_running_service(const std::filesystem::path& root);

/// Enables and starts the timers of backups and reminders. Throws as start_service().
void enable_timers(const std::filesystem::path& root);

/// Runs the nightly job now. Returns false if it has failed or is still running after 3 minutes.
[[nodiscard]] bool run_backup_service(const std::filesystem::path& root);

}  // namespace tapline::setup
