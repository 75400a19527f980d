#include "agent/handover/verdict.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "agent/doctor/looks.hpp"
#include "common/log.hpp"

namespace tapline::handover {

namespace {

using doctor::Check;
using doctor::TapProgram;
using doctor::Verdict;

constexpr const char* how_to_switch_off =
    "Use the local endpoint (see the check `endpoint`), or make the backend answer 410 to POST "
    "/api/sync/pours. SYNC_INTERVAL_SECONDS doesn't stop releases since 2026-03-17.";

std::string seconds(std::chrono::milliseconds time) {
    return fmt::format("{:.1f} s", static_cast<double>(time.count()) / 1000);
}

std::string old_server_of(const std::vector<TapProgram>& programs) {
    for (const auto& program : programs) {
        if (program.settings.server) {
            return printable(program.settings.server->value, 150);
        }
    }
    return {};
}

Check unknown(const std::string& measured, const std::string& what_to_do) {
    return {"old_loop", Verdict::unknown, measured, what_to_do, ""};
}

/// For a test that can't prove anything, because the old server isn't known or doesn't answer.
std::string how_to_go_on() {
    return fmt::format(
        "{} If you know that the loop can't send, use --unproven.", how_to_switch_off
    );
}

Check found_running(const Evidence& evidence) {
    const auto& mark = *evidence.mark;
    const auto what =
        mark.status == "new"
            ? fmt::format("raised the attempts of pour {} by {}", mark.seq, mark.attempts)
            : fmt::format("marked pour {} as `{}`", mark.seq, printable(mark.status, 40));
    return {
        "old_loop",
        Verdict::fail,
        fmt::format(
            "the old sync loop is running: a program other than tapline {} after {}{}",
            what,
            seconds(evidence.watched),
            mark.seq == evidence.bait ? " (the test pour)" : ""
        ),
        how_to_switch_off,
        ""};
}

}  // namespace

std::chrono::milliseconds enough(const std::vector<TapProgram>& programs) {
    std::chrono::seconds round = usual_round;
    for (const auto& program : programs) {
        const auto interval = doctor::interval_of(program.settings);
        if (interval && *interval < doctor::long_interval) {
            round = std::max(round, *interval);
        }
    }
    return round + post_time_out;
}

Check judge(const Evidence& evidence) {
    if (evidence.mark) {
        return found_running(evidence);
    }
    const auto quiet = fmt::format("nobody marked the test pour in {}", seconds(evidence.watched));
    if (evidence.programs.empty()) {
        return unknown(
            quiet + ", but no tap program is running here",
            "Start the tap's program and run the handover again as root (other users see only "
            "their own processes). If this tap never had an old server, use --unproven to enable "
            "the agent."
        );
    }
    const auto server = old_server_of(evidence.programs);
    switch (evidence.server) {
        case OldServer::not_known:
            return unknown(
                quiet +
                    ", but no SERVER_URL setting was found: the old sync loop may still be "
                    "running, unable to reach its server",
                how_to_go_on()
            );
        case OldServer::silent:
            return unknown(
                fmt::format(
                    "{}, but {} doesn't answer, so the test can't tell whether the old sync loop "
                    "is off",
                    quiet,
                    server
                ),
                "Try again when the old server answers. If it is gone for good, use --unproven."
            );
        case OldServer::answers:
            break;
    }
    const auto least = enough(evidence.programs);
    if (evidence.watched < least) {
        return unknown(
            fmt::format(
                "{}, but one round of the old sync loop may take {}", quiet, seconds(least)
            ),
            fmt::format(
                "Try again with --timeout {}.",
                std::chrono::ceil<std::chrono::seconds>(least).count()
            )
        );
    }
    if (!evidence.unsent_pour) {
        return unknown(
            quiet + ", but the tap poured nothing, and only its own pours wake its sender",
            fmt::format(
                "{} To test it, run the command with --timeout 300 and pour a glass after the "
                "first "
                "{}.",
                how_to_go_on(),
                seconds(least)
            )
        );
    }
    return {
        "old_loop",
        Verdict::ok,
        fmt::format(
            "off: {}, nor the tap's own pour {}, while {} ran and {} answered",
            quiet,
            *evidence.unsent_pour,
            doctor::describe_all(evidence.programs),
            server
        ),
        "",
        ""};
}

}  // namespace tapline::handover
