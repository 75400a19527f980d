#include "common/system/child.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/strings.hpp"
#include "common/system/pipe.hpp"

namespace tapline {

namespace {

using std::chrono::steady_clock;

constexpr int exec_failed = 127;
constexpr std::chrono::milliseconds stop_poll_interval{200};
/// A killed process that waits for a dead disk never ends; it is left behind after this long.
constexpr std::chrono::milliseconds wait_after_kill{1'000};

[[noreturn]] void fail_spawn(const std::string& program) {
    throw Error(
        ErrorKind::storage,
        "spawn",
        fmt::format("{} can't be started: {}", program, std::strerror(errno)),
        "free memory, or raise the limits of processes and open files"
    );
}

std::vector<char*> pointers(std::vector<std::string>& texts) {
    std::vector<char*> result;
    result.reserve(texts.size() + 1);
    for (std::string& text : texts) {
        result.push_back(text.data());
    }
    result.push_back(nullptr);
    return result;
}

int code_of_status(int status) noexcept {
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/// A child and its output so far. One that hasn't ended is killed with this object.
class RunningChild {
  public:
    RunningChild(
        const std::vector<std::string>& arguments, ChildSetup setup, const ChildLimits& limits
    )
        : deadline_(steady_clock::now() + limits.time), max_bytes_(limits.bytes) {
        if (!out_.open() || !err_.open()) {
            fail_spawn(arguments.front());
        }
        setup.out = out_.writer.get();
        setup.err = err_.writer.get();
        setup.death_signal = SIGKILL;
        pid_ = start_child(arguments, std::move(setup));
        out_.writer.reset();
        err_.writer.reset();
    }

    ~RunningChild() {
        if (pid_ <= 0) {
            return;
        }
        kill(-pid_, SIGKILL);  // fails unless it leads a process group
        kill(pid_, SIGKILL);
        const auto until = steady_clock::now() + wait_after_kill;
        while (pid_ > 0 && steady_clock::now() < until) {
            reap();
        }
    }

    RunningChild(const RunningChild&) = delete;
    RunningChild& operator=(const RunningChild&) = delete;

    /// Waits stop_poll_interval at most. Returns false once the child has ended or is late.
    bool poll_output() {
        const auto left =
            std::chrono::ceil<std::chrono::milliseconds>(deadline_ - steady_clock::now());
        end_.late = left.count() <= 0;
        if (end_.late) {
            return false;
        }
        if (!out_.reader && !err_.reader) {
            reap();
            return pid_ > 0;
        }
        std::array<pollfd, 2> ready{
            pollfd{out_.reader.get(), POLLIN, 0}, pollfd{err_.reader.get(), POLLIN, 0}};
        poll(
            ready.data(), ready.size(), static_cast<int>(std::min(left, stop_poll_interval).count())
        );
        if (ready[0].revents != 0) {
            read_output(out_, end_.out);
        }
        if (ready[1].revents != 0) {
            read_output(err_, end_.err);
        }
        return true;
    }

    [[nodiscard]] ChildEnd& end() noexcept { return end_; }

  private:
    void read_output(Pipe& from, std::string& into) {
        std::array<char, 16'384> piece{};
        const ssize_t count = ::read(from.reader.get(), piece.data(), piece.size());
        if (count > 0) {
            const auto kept = std::min(max_bytes_ - into.size(), static_cast<std::size_t>(count));
            into.append(piece.data(), kept);
            end_.truncated = end_.truncated || kept < static_cast<std::size_t>(count);
        } else if (count == 0 || errno != EINTR) {
            from.reader.reset();
        }
    }

    void reap() noexcept {
        int status = 0;
        if (waitpid(pid_, &status, WNOHANG) == 0) {
            std::this_thread::sleep_for(std::chrono::milliseconds(1));
            return;
        }
        end_.exit_code = code_of_status(status);
        pid_ = 0;
    }

    Pipe out_;
    Pipe err_;
    steady_clock::time_point deadline_;
    std::size_t max_bytes_;
    pid_t pid_ = 0;
    ChildEnd end_;
};

[[noreturn]] void fail_limit(const Child& child, const std::string& what) {
    throw Error(
        ErrorKind::refused,
        "child_limit",
        fmt::format("{} {}, so it was killed", joined(child.arguments, " "), what),
        "run that command by hand and see what it waits for"
    );
}

}  // namespace

pid_t start_child(std::vector<std::string> arguments, ChildSetup setup) {
    const std::vector<char*> argv = pointers(arguments);
    const auto envp = setup.environment.transform(pointers);
    const pid_t parent = getpid();
    const pid_t pid = fork_child([&] {
        // Only calls that are safe between fork and exec in a program with threads.
        if (const int input = open(setup.input, O_RDONLY); input > STDIN_FILENO) {
            dup2(input, STDIN_FILENO);
            close(input);
        }
        dup2(setup.out, STDOUT_FILENO);
        dup2(setup.err, STDERR_FILENO);
        if (!setup.prepare()) {
            return exec_failed;
        }
        // After prepare: the kernel forgets the death signal when the user changes.
        prctl(PR_SET_PDEATHSIG, setup.death_signal);
        if (setup.death_signal == 0 || getppid() == parent) {
            execve(argv[0], argv.data(), envp ? envp->data() : environ);
        }
        return exec_failed;
    });
    if (pid < 0) {
        fail_spawn(arguments.front());
    }
    return pid;
}

pid_t fork_child(const std::function<int()>& body) noexcept {
    const pid_t pid = fork();
    if (pid != 0) {
        return pid;
    }
    try {
        _exit(body());
    } catch (const std::exception& failure) {
        dprintf(STDERR_FILENO, "%s\n", failure.what());
    } catch (...) {
        dprintf(STDERR_FILENO, "unknown exception\n");
    }
    _exit(forked_child_threw);
}

int wait_for_child(pid_t child) noexcept {
    int status = 0;
    while (waitpid(child, &status, 0) < 0) {
        if (errno != EINTR) {
            return exec_failed;
        }
    }
    return code_of_status(status);
}

ChildEnd run_child(const Child& child, const ChildLimits& limits) {
    ChildSetup setup;
    std::vector<std::string>& variables = setup.environment.emplace();
    for (const auto& [name, value] : child.environment) {
        variables.push_back(fmt::format("{}={}", name, value));
    }
    setup.prepare = [&child] {
        // Asio's sockets survive exec, so a connection that we close would stay open in the child.
        closefrom(STDERR_FILENO + 1);
        umask(S_IRWXG | S_IRWXO);
        return chdir(child.directory.c_str()) == 0;
    };
    RunningChild running(child.arguments, std::move(setup), limits);
    do {
        if (limits.stop != nullptr && *limits.stop) {
            throw Error(
                ErrorKind::refused, "stopped", "stopped", "run it again when you are ready"
            );
        }
        if (running.end().truncated) {
            fail_limit(child, fmt::format("printed more than {} bytes", limits.bytes));
        }
    } while (running.poll_output());
    if (running.end().late) {
        fail_limit(child, fmt::format("ran longer than {} s", limits.time.count() / 1'000));
    }
    return std::move(running.end());
}

ChildEnd run_tool(
    const std::vector<std::string>& arguments,
    std::chrono::milliseconds limit,
    std::size_t max_bytes
) {
    ChildSetup setup;
    setup.prepare = [] { return setpgid(0, 0) == 0; };
    try {
        RunningChild running(arguments, setup, {limit, max_bytes});
        while (running.poll_output()) {
        }
        return std::move(running.end());
    } catch (const Error& not_started) {
        return {-1, {}, not_started.what()};
    }
}

}  // namespace tapline
