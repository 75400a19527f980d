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
using journal::WriterRelease;

constexpr const char* by_the_program =
    "either change the tap's program so that it doesn't start its sync thread, or make the old "
    "server answer 410 to POST /api/sync/pours. Keep SERVER_URL, because that server authorises "
    "cards.";

std::string seconds(std::chrono::milliseconds time) {
    return fmt::format("{:.1f} s", static_cast<double>(time.count()) / 1000);
}

/// Its environment counts more than the file, so a value there is changed there.
std::string set_and_restart(const TapProgram& program) {
    const bool by_environment =
        program.settings.interval && program.settings.interval->from != program.settings.file;
    if (program.unit.empty()) {
        return fmt::format(
            "end process {} and start it again with {} before its command (or in its start script)",
            program.pid,
            doctor::switched_off
        );
    }
    const auto where =
        by_environment
            ? fmt::format(
                  "set {} in place of the current value in {} (see systemctl cat {})",
                  doctor::switched_off,
                  program.unit,
                  program.unit
              )
            : fmt::format("write {} into {}", doctor::switched_off, program.settings.file);
    return fmt::format("{}, then: sudo systemctl restart {}", where, program.unit);
}

/// The least time after which a loop that runs has shown itself.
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
std::string how_to_go_on(const Evidence& evidence) {
    const bool set_already = std::ranges::all_of(evidence.programs, [](const TapProgram& program) {
        const auto interval = doctor::interval_of(program.settings);
        return interval && *interval >= doctor::long_interval;
    });
    if (set_already && evidence.release == WriterRelease::honours_settings) {
        return "The setting that turns the old sync loop off is in place, so use --unproven to "
               "enable the agent.";
    }
    return how_to_switch_off(evidence.programs, evidence.release) +
           " Then use --unproven to enable the agent.";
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
        how_to_switch_off(evidence.programs, evidence.release),
        ""};
}

}  // namespace

std::string how_to_switch_off(const std::vector<TapProgram>& programs, WriterRelease release) {
    std::string settings;
    for (const auto& program : programs) {
        settings += (settings.empty() ? "" : "; and ") + set_and_restart(program);
    }
    if (programs.empty()) {
        settings = fmt::format(
            "find the program that writes to this journal and start it with {}",
            doctor::switched_off
        );
    }
    switch (release) {
        case WriterRelease::honours_settings:
            return fmt::format(
                "Judging by the newest pour, the tap's program has a setting for its old sync "
                "loop. To turn the loop off, {}.",
                settings
            );
        case WriterRelease::before_settings:
            return fmt::format(
                "The journal's newest pour comes from a release before 2026-02-25, which syncs "
                "every 10 s regardless of settings: {}",
                by_the_program
            );
        case WriterRelease::around_settings:
        case WriterRelease::unknown:
            return fmt::format(
                "Releases from 2026-02-26 on have a setting that turns the old sync loop off: {}; "
                "then try again. If the loop continues, the tap runs an older release: {}",
                settings,
                by_the_program
            );
    }
    return settings;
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
                how_to_go_on(evidence)
            );
        case OldServer::silent:
            return unknown(
                fmt::format(
                    "{}, but {} doesn't answer, so the test can't tell whether the old sync loop "
                    "is off",
                    quiet,
                    server
                ),
                "Try again when the old server answers. If that server is gone for good: " +
                    how_to_go_on(evidence)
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
                "Try again with --wait {}.", std::chrono::ceil<std::chrono::seconds>(least).count()
            )
        );
    }
    return {
        "old_loop",
        Verdict::ok,
        fmt::format(
            "off: {} while {} ran and {} answered",
            quiet,
            doctor::describe_all(evidence.programs),
            server
        ),
        "",
        ""};
}

}  // namespace tapline::handover
