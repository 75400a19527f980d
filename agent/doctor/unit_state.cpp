#include "agent/doctor/unit_state.hpp"

#include "agent/service/systemd_unit.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/child.hpp"

namespace tapline::doctor {

std::string UnitState::operator[](const std::string& property) const {
    const auto found = properties.find(property);
    return found == properties.end() ? "" : found->second;
}

UnitState read_unit(const Look& look, const std::string& name) {
    constexpr std::size_t max_answer_bytes = std::size_t{16} * 1024;
    constexpr std::size_t max_value_bytes = 1'000;
    constexpr const char* wanted =
        "--property=LoadState,ActiveState,SubState,UnitFileState,Result,ExecMainStatus,NRestarts,"
        "Job,ActiveEnterTimestampMonotonic,WorkingDirectory";
    const auto ran = run_tool(
        {look.at(service::systemctl).string(), "show", wanted, name},
        systemd_answer_limit,
        max_answer_bytes
    );
    if (ran.late || ran.exit_code != 0) {
        return {
            name,
            {},
            "systemctl: " + (ran.late ? "doesn't answer" : printable(ran.err, 200)),
            ran.late};
    }
    UnitState unit{name};
    for (const auto& line : split_at(ran.out, '\n')) {
        if (const auto equals = line.find('='); equals != std::string::npos) {
            unit.properties[line.substr(0, equals)] =
                printable(line.substr(equals + 1), max_value_bytes);
        }
    }
    return unit;
}

}  // namespace tapline::doctor
