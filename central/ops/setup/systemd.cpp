#include "central/ops/setup/systemd.hpp"

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/child.hpp"

namespace tapline::setup {

namespace {

/// Longer than the unit's TimeoutStopSec and TimeoutStartSec together.
constexpr std::chrono::seconds systemctl_timeout{180};
constexpr std::size_t max_systemctl_bytes = 65'536;

constexpr const char* central_unit = "tapline-central.service";

ChildEnd systemctl(const std::filesystem::path& root, const char* command, const char* unit) {
    return run_tool(
        {(root / "usr/bin/systemctl").string(), command, unit},
        systemctl_timeout,
        max_systemctl_bytes
    );
}

void run_systemctl(const std::filesystem::path& root, const char* command, const char* unit) {
    const ChildEnd end = systemctl(root, command, unit);
    if (end.exit_code != 0) {
        throw Error(
            ErrorKind::unreachable,
            "service_failed",
            fmt::format(
                "the database is ready, but `systemctl {} {}` failed: {}",
                command,
                unit,
                end.late ? "it timed out" : printable(std::string(trimmed(end.err)))
            ),
            fmt::format(
                "`journalctl -u {}` shows the cause; fix it and run the command again", unit
            )
        );
    }
}

void enable_and_restart(const std::filesystem::path& root, const char* unit) {
    run_systemctl(root, "enable", unit);
    run_systemctl(root, "restart", unit);
}

}  // namespace

bool has_service(const std::filesystem::path& root) {
    return std::filesystem::is_directory(root / "run/systemd/system") &&
           systemctl(root, "cat", central_unit).exit_code == 0;
}

void start_service(const std::filesystem::path& root) {
    // A running service has to read the new files. With Type=notify, `restart` waits until it
    // serves.
    enable_and_restart(root, central_unit);
}

void restart_running_service(const std::filesystem::path& root) {
    run_systemctl(root, "try-restart", central_unit);
}

void enable_timers(const std::filesystem::path& root) {
    enable_and_restart(root, "tapline-backup.timer");
    enable_and_restart(root, "tapline-remind.timer");
}

bool run_backup_service(const std::filesystem::path& root) {
    return systemctl(root, "start", "tapline-backup.service").exit_code == 0;
}

}  // namespace tapline::setup
