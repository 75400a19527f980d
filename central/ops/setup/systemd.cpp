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

ChildEnd systemctl(const std::filesystem::path& root, const char* command) {
    return run_tool(
        {(root / "usr/bin/systemctl").string(), command, "tapline-central.service"},
        systemctl_timeout,
        max_systemctl_bytes
    );
}

}  // namespace

bool has_service(const std::filesystem::path& root) {
    return std::filesystem::is_directory(root / "run/systemd/system") &&
           systemctl(root, "cat").exit_code == 0;
}

void start_service(const std::filesystem::path& root) {
    // A running service has to read the new files. With Type=notify, `restart` waits until it
    // serves.
    for (const char* command : {"enable", "restart"}) {
        const ChildEnd end = systemctl(root, command);
        if (end.exit_code != 0) {
            throw Error(
                ErrorKind::unreachable,
                "service_failed",
                fmt::format(
                    "the database is ready, but `systemctl {} tapline-central` failed: {}",
                    command,
                    end.late ? "it timed out" : printable(std::string(trimmed(end.err)))
                ),
                "`journalctl -u tapline-central` shows the cause; fix it and run setup again"
            );
        }
    }
}

}  // namespace tapline::setup
