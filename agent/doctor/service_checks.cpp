#include <cstdlib>

#include <fmt/format.h>

#include "agent/doctor/local_endpoint.hpp"
#include "agent/doctor/looks.hpp"
#include "agent/doctor/tap_program.hpp"
#include "agent/doctor/unit_state.hpp"
#include "agent/service/systemd_unit.hpp"
#include "common/counted.hpp"

namespace tapline::doctor {

namespace {

using namespace std::chrono_literals;
using service::systemd_runs;
using service::unit;

constexpr std::int64_t many_restarts = 5;

Check state_of(const UnitState& unit_is, bool handed_over) {
    const auto active = unit_is["ActiveState"];
    Check check{"service_state", Verdict::ok, "", "", ""};
    check.measured =
        fmt::format("{} ({}), {} at boot", active, unit_is["SubState"], unit_is["UnitFileState"]);
    if (unit_is["LoadState"] == "not-found") {
        check.verdict = Verdict::skip;
        check.measured = fmt::format("there is no {}", unit);
    } else if (active == "failed" || unit_is["SubState"] == "auto-restart") {
        check.verdict = Verdict::fail;
        check.measured += fmt::format(
            "; the last run ended with {}, status {}", unit_is["Result"], unit_is["ExecMainStatus"]
        );
        check.what_to_do =
            "See why: journalctl -u tapline-agent -e; then run systemctl restart tapline-agent.";
    } else if (active != "active" && active != "activating" && active != "reloading") {
        check.verdict = Verdict::warn;
        check.what_to_do =
            handed_over
                ? "sudo systemctl enable --now tapline-agent"
                : "The service has no journal yet: sudo tapline-agent journal handover FILE";
    } else if (unit_is["UnitFileState"] == "disabled") {
        check.verdict = Verdict::warn;
        check.what_to_do =
            "The agent won't start again after a power cut: sudo systemctl enable tapline-agent";
    }
    return check;
}

/// Asks only for the units that a handover has found or made.
Check check_start_at_boot(const Look& look) {
    std::vector<std::string> names;
    for (const auto& directory : look.each(service::unit_directory, service::tap_drop_in_name)) {
        names.push_back(directory.stem().string());
    }
    if (names.empty()) {
        names.emplace_back(tap_unit);
    }
    if (look.exists(endpoint_config_file)) {
        names.emplace_back("tapline-endpoint.socket");
    }
    for (const std::string& name : names) {
        const UnitState state = read_unit(look, name);
        if (!state.error.empty()) {
            return {"unit_disabled", Verdict::unknown, state.error};
        }
        if (state["LoadState"] == "loaded" && state["UnitFileState"] == "disabled") {
            return warn_if(
                true,
                "unit_disabled",
                name + " won't start at the next boot",
                problem_remedy("unit_disabled", name)
            );
        }
    }
    return {"unit_disabled", Verdict::ok, "the tap's units start at boot"};
}

void look_at_service(const Look& look, const Tell& tell) {
    if (!look.exists(systemd_runs)) {
        tell({"service_state", Verdict::skip, "this machine doesn't run systemd", "", ""});
        return;
    }
    const auto properties = read_unit(look, unit);
    if (!properties.error.empty()) {
        const char* code = properties.late ? check_failed_code : "";
        tell({"service_state", Verdict::unknown, properties.error, "", "", code});
        return;
    }
    const auto state = state_of(properties, look.exists(service::drop_in_file));
    tell(state);
    if (state.verdict == Verdict::skip) {
        return;
    }
    const auto restarts = std::strtoll(properties["NRestarts"].c_str(), nullptr, 10);
    const bool many = restarts >= many_restarts;
    tell(warn_if(
        many, "service_restarts", counted(restarts, "restart") + " since the service was started"
    ));
    tell(
        look.exists(service::drop_in_file)
            ? check_start_at_boot(look)
            : Check{"unit_disabled", Verdict::skip, "no journal is handed over"}
    );
}

}  // namespace

Group service_group(const Look& look) {
    Group group;
    group.ids = {"service_state", "service_restarts", "unit_disabled"};
    group.limit = 2 * systemd_answer_limit;
    group.look = [look](const Tell& tell) { look_at_service(look, tell); };
    return group;
}

}  // namespace tapline::doctor
