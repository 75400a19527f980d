#include "agent/doctor/tap_health.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "agent/doctor/looks.hpp"
#include "common/parse_integer.hpp"
#include "common/system/shell.hpp"

namespace tapline::doctor {

namespace {

/// A program that keeps crashing is active between its crashes, so a young one doesn't count.
constexpr std::int64_t crash_loop_restarts = 3;
constexpr std::chrono::seconds stable_run{30};

Check dead_unit(const UnitState& unit, const std::string& state) {
    return fail_if(
        true,
        "tap_program",
        fmt::format("no guest can pour, because the tap's program {} {}", unit.name, state),
        fmt::format(
            "See why: journalctl -u {0} -e; then run: sudo systemctl restart {0}",
            in_shell_quotes(unit.name)
        )
    );
}

/// Returns nullopt if the processes have to decide.
std::optional<Check> evaluate_tap_unit(const UnitState& unit, const TapFacts& facts) {
    const auto state = unit["ActiveState"];
    const bool active = state == "active" || state == "reloading";
    const bool stopped = state == "inactive" && unit["Job"].empty();
    const bool crashed = state == "failed" || unit["SubState"].starts_with("auto-restart");
    const auto restarts = parse_integer(unit["NRestarts"]).value_or(0);
    const std::chrono::microseconds started(
        parse_integer(unit["ActiveEnterTimestampMonotonic"]).value_or(0)
    );
    const bool by_hand =
        std::ranges::any_of(facts.programs, &std::string::empty, &TapProgram::unit);
    if (unit["SubState"] == "exited" || (stopped && by_hand)) {
        return std::nullopt;
    }
    if (stopped || crashed) {
        return dead_unit(unit, stopped ? "is stopped" : "has ended with " + unit["Result"]);
    }
    if (restarts >= crash_loop_restarts && (!active || facts.uptime - started < stable_run)) {
        return dead_unit(unit, fmt::format("keeps ending: it was restarted {} times", restarts));
    }
    if (!active) {
        return Check{"tap_program", Verdict::unknown, unit.name + " is starting or stopping"};
    }
    return Check{
        "tap_program",
        Verdict::ok,
        facts.programs.empty() ? unit.name + " is active" : describe_all(facts.programs)};
}

}  // namespace

Check evaluate_tap_program(const TapFacts& facts) {
    if (const auto check = facts.unit ? evaluate_tap_unit(*facts.unit, facts) : std::nullopt) {
        return *check;
    }
    if (!facts.programs.empty()) {
        return {"tap_program", Verdict::ok, describe_all(facts.programs)};
    }
    if (facts.has_endpoint && facts.sees_all_processes) {
        return fail_if(
            true, "tap_program", "no guest can pour, because the tap's program isn't running"
        );
    }
    // Only a handover to the endpoint proves that we recognise the program when it runs.
    const bool expected = facts.handed_over || facts.has_endpoint;
    return {"tap_program", expected ? Verdict::unknown : Verdict::skip, "no tap program was found"};
}

}  // namespace tapline::doctor
