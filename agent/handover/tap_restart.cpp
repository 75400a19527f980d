#include "agent/handover/tap_restart.hpp"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <thread>

#include <fcntl.h>
#include <unistd.h>

#include <fmt/format.h>

#include "agent/doctor/tap_phase.hpp"
#include "agent/handover/systemctl.hpp"
#include "common/error.hpp"
#include "common/system/child.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/pipe.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::handover {

namespace {

using namespace std::chrono_literals;
using std::chrono::steady_clock;

constexpr auto phase_poll_interval = 50ms;
/// This gives the program time to deliver the flow events of its last pour.
constexpr auto required_idle_time = 1s;
/// A program that has just started probes its backend for up to 5 s before it publishes a phase.
constexpr auto first_phase_timeout = 10s;
constexpr auto start_timeout = 30s;
constexpr auto pause_timeout = 200ms;

/// Pauses a process for the lifetime of this object. A child sends both signals, so the process
/// continues even if we are killed.
class ScopedPause {
  public:
    explicit ScopedPause(pid_t pid) {
        Pipe pipe;
        if (!pipe.open()) {
            return;
        }
        child_ = fork_child([&] {
            sigset_t all;
            ::sigfillset(&all);
            ::sigprocmask(SIG_BLOCK, &all, nullptr);
            ::setsid();
            pipe.writer.reset();
            ::kill(pid, SIGSTOP);
            for (char byte = 0; ::read(pipe.reader.get(), &byte, 1) < 0 && errno == EINTR;) {
            }
            ::kill(pid, SIGCONT);
            return 0;
        });
        writer_ = std::move(pipe.writer);
    }

    ~ScopedPause() {
        writer_.reset();
        if (child_ > 0) {
            static_cast<void>(wait_for_child(child_));
        }
    }

    ScopedPause(const ScopedPause&) = delete;
    ScopedPause& operator=(const ScopedPause&) = delete;

  private:
    pid_t child_ = -1;
    FileDescriptor writer_;
};

bool wait_until_paused(const doctor::Look& look, std::int64_t pid) {
    const auto deadline = steady_clock::now() + pause_timeout;
    do {
        const auto status = look.text(fmt::format("/proc/{}/status", pid)).value_or("");
        if (status.find("\nState:\tT") != std::string::npos) {
            return true;
        }
        std::this_thread::sleep_for(1ms);
    } while (steady_clock::now() < deadline);
    return false;
}

Error tap_busy(const Tap& tap) {
    return {
        ErrorKind::refused,
        "tap_busy",
        fmt::format(
            "{} was not restarted, because the tap is in use or its program hangs", tap.unit
        ),
        "Run the command again when nobody pours and no card is on the reader, or increase "
        "--timeout."};
}

/// The timestamp must advance, because a hung or earlier process may have left the file behind.
bool stays_idle(const Tap& tap, const doctor::TapProgram& program, const doctor::TapPhase& first) {
    const auto end = steady_clock::now() + required_idle_time;
    std::optional phase = first;
    while (phase && phase->idle) {
        if (steady_clock::now() >= end) {
            return phase->updated_at != first.updated_at;
        }
        std::this_thread::sleep_for(phase_poll_interval);
        phase = doctor::read_tap_phase(tap.look, program);
    }
    return false;
}

/// The pause keeps a guest from opening the valve between our last reading and systemd's SIGTERM.
bool try_restart(const Tap& tap, const doctor::TapProgram& program) {
    test_slow_at("handover.idle");
    const ScopedPause pause(static_cast<pid_t>(program.pid));
    if (!wait_until_paused(tap.look, program.pid)) {
        return false;
    }
    test_stop_at("handover.paused");
    const auto phase = doctor::read_tap_phase(tap.look, program);
    if (!phase || !phase->idle) {
        return false;
    }
    systemctl(tap.look, {"restart", tap.unit});
    return true;
}

/// The phase of the old process may still be there, so only a change shows that the new one works.
void wait_until_started(const Tap& tap) {
    const auto deadline = steady_clock::now() + start_timeout;
    std::optional<doctor::TapPhase> previous;
    do {
        const auto programs = tap.programs();
        const auto phase =
            programs.empty() ? std::nullopt : doctor::read_tap_phase(tap.look, programs.back());
        if (phase && previous && phase->updated_at != previous->updated_at) {
            return;
        }
        previous = phase;
        std::this_thread::sleep_for(phase_poll_interval);
    } while (steady_clock::now() < deadline);
    throw Error(
        ErrorKind::refused,
        "tap_not_started",
        fmt::format(
            "{} was restarted, but isn't working after {} s", tap.unit, start_timeout.count()
        ),
        fmt::format("See why: journalctl -u {} -e", tap.unit)
    );
}

}  // namespace

std::optional<doctor::TapProgram> wait_until_idle(const Tap& tap, std::chrono::seconds timeout) {
    const auto start = steady_clock::now();
    bool publishes = false;
    do {
        const auto programs = tap.programs();
        // The unit may also hold a start script, and pausing that would not stop the tap.
        auto program = std::ranges::find(programs, true, &doctor::TapProgram::python);
        program = program == programs.end() ? programs.begin() : program;
        const auto phase =
            programs.empty() ? std::nullopt : doctor::read_tap_phase(tap.look, *program);
        if (phase && stays_idle(tap, *program, *phase)) {
            return *program;
        }
        publishes = publishes || phase.has_value();
        std::this_thread::sleep_for(4 * phase_poll_interval);
    } while (steady_clock::now() - start <
             (publishes ? timeout : std::min(timeout, first_phase_timeout)));
    if (publishes) {
        throw tap_busy(tap);
    }
    return std::nullopt;
}

void restart_when_idle(const Tap& tap, std::chrono::seconds timeout) {
    const auto deadline = steady_clock::now() + timeout;
    do {
        const auto program = wait_until_idle(
            tap, std::chrono::ceil<std::chrono::seconds>(deadline - steady_clock::now())
        );
        if (!program) {
            throw Error(
                ErrorKind::refused,
                "restart_needed",
                fmt::format(
                    "{} was not restarted, because it doesn't report whether its valve is closed",
                    tap.unit
                ),
                fmt::format(
                    "While nobody pours, run: sudo systemctl restart {}. Then run this command "
                    "again.",
                    tap.unit
                )
            );
        }
        if (try_restart(tap, *program)) {
            wait_until_started(tap);
            return;
        }
    } while (steady_clock::now() < deadline);
    throw tap_busy(tap);
}

}  // namespace tapline::handover
