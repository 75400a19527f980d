// Starts all our child processes. Programs run without a shell, and by default with an empty stdin.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <filesystem>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <sys/types.h>

namespace tapline {

struct Child {
    std::vector<std::string> arguments;  ///< [0] is the program's whole path
    std::map<std::string, std::string> environment;
    std::filesystem::path directory;  ///< its working directory
};

struct ChildLimits {
    std::chrono::milliseconds time{300'000};
    std::size_t bytes = 64U << 20U;           ///< of stdout and stderr each
    const std::atomic<bool>* stop = nullptr;  ///< when it becomes true, the program is killed
};

struct ChildEnd {
    int exit_code = -1;  ///< or 128 + the signal; -1 when we killed it or couldn't start it
    std::string out;
    std::string err;
    bool late = false;       ///< it was killed at the time limit
    bool truncated = false;  ///< it printed more than the limit
};

/// For a program whose whole output is needed. Only its user can read the files that it creates,
/// since a dump contains the names of guests. Kills it and throws Error{refused, "child_limit"} at
/// a limit, Error{refused, "stopped"} for `stop`. Throws Error{storage, "spawn"}.
[[nodiscard]] ChildEnd run_child(const Child& child, const ChildLimits& limits);

/// For a diagnostic tool, of which a partial answer is better than none. It gets our environment.
/// Output beyond max_bytes is dropped. At the time limit the tool is killed with everything that it
/// started. Never throws an Error.
[[nodiscard]] ChildEnd run_tool(
    const std::vector<std::string>& arguments,
    std::chrono::milliseconds limit,
    std::size_t max_bytes
);

struct ChildSetup {
    const char* input = "/dev/null";  ///< the file that becomes its stdin
    int out = -1;                     ///< the descriptor that becomes its stdout
    int err = -1;
    int death_signal = 0;  ///< it gets this when the starting thread ends; with 0 it lives on
    /// Runs between fork and exec, so it may only make calls that are safe there. When it returns
    /// false the child exits with 127.
    std::function<bool()> prepare;
    std::optional<std::vector<std::string>> environment;  ///< NAME=value; nullopt: ours
};

/// Starts a program and doesn't wait for it. Throws Error{storage, "spawn"}.
[[nodiscard]] pid_t start_child(std::vector<std::string> arguments, ChildSetup setup);

/// Runs `body` in a copy of this process, which exits with its result, or with
/// `forked_child_threw`. The child never returns, so that no destructor of the parent's runs twice.
/// Returns the child's pid, or -1 and sets errno.
[[nodiscard]] pid_t fork_child(const std::function<int()>& body) noexcept;
inline constexpr int forked_child_threw = 70;

/// Waits without a limit. Returns the exit code, or 128 + the signal.
[[nodiscard]] int wait_for_child(pid_t child) noexcept;

}  // namespace tapline
