#include "agent/handover/systemctl.hpp"

#include <fmt/format.h>

#include "agent/service/systemd_unit.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/child.hpp"

namespace tapline::handover {

namespace {

constexpr std::chrono::minutes systemctl_timeout{2};
constexpr std::size_t max_output_bytes = std::size_t{64} * 1024;

ChildEnd run_systemctl(const doctor::Look& look, std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), look.at(service::systemctl).string());
    return run_tool(arguments, systemctl_timeout, max_output_bytes);
}

}  // namespace

std::string systemctl(const doctor::Look& look, const std::vector<std::string>& arguments) {
    const auto result = run_systemctl(look, arguments);
    if (result.exit_code != 0) {
        throw Error(
            ErrorKind::refused,
            "systemctl",
            fmt::format(
                "systemctl {}: {}",
                joined(arguments, " "),
                result.late ? "doesn't answer" : printable(result.err, 300)
            ),
            "See why with journalctl -e, then run the command again."
        );
    }
    return std::string(trimmed(result.out));
}

bool unit_is(const doctor::Look& look, const std::string& state, const std::string& unit) {
    return run_systemctl(look, {"is-" + state, "--quiet", unit}).exit_code == 0;
}

std::string unit_property(
    const doctor::Look& look, const std::string& unit, const std::string& name
) {
    return systemctl(look, {"show", "--value", "--property", name, unit});
}

}  // namespace tapline::handover
