#include "central/service/failed_start.hpp"

#include <filesystem>
#include <thread>

#include "central/db/pg/connect_options.hpp"
#include "central/ops/alerts/monitor.hpp"
#include "common/one_line.hpp"
#include "common/spdlog.hpp"
#include "common/system/notify.hpp"
#include "common/system/secret_file.hpp"

namespace tapline::cli {

namespace {

/// The unit restarts after 2 s, which suits a crash but would flood the log with a lasting mistake.
/// Debian 12's systemd can't lengthen that pause by itself.
void slow_down_restarts(
    const Error& error,
    const std::filesystem::path& state_directory,
    std::chrono::steady_clock::time_point began
) {
    constexpr std::chrono::seconds shortest_attempt{30};
    const Notifier notifier(process_environment());
    if (!notifier.is_heard() || state_directory.empty()) {
        return;
    }
    // The first failure exits at once, so that `systemctl restart` reports it without a wait.
    const std::filesystem::path stamp = state_directory / "last-failed-start";
    std::error_code missing;
    const auto failed_at = std::filesystem::last_write_time(stamp, missing);
    if (!missing && std::chrono::file_clock::now() - failed_at < shortest_attempt) {
        notifier.status("can't start: " + printable_message(error.what()));
        std::this_thread::sleep_until(began + shortest_attempt);
    }
    write_secret_file(stamp, "");
}

}  // namespace

void handle_failed_start(
    const Error& error,
    const alerts::Settings& settings,
    const std::string& database_url,
    std::chrono::steady_clock::time_point began
) {
    try {
        // A refused login has the same code, but then the server answers.
        const bool is_database_away = error.code() == "connect_failed" && !database_url.empty() &&
                                      !pg::accepts_connections({.url = database_url});
        alerts::Monitor(settings).announce(
            is_database_away ? alerts::Outage{alerts::cause_database_lost}
                             : alerts::failed_start(error)
        );
        slow_down_restarts(error, settings.state_directory, began);
    } catch (const std::exception& other) {
        // The exit code must be that of the first error.
        spdlog::warn("the failed start isn't recorded: {}", printable_message(other.what()));
    }
}

}  // namespace tapline::cli
