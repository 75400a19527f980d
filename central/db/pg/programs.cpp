#include "central/db/pg/programs.hpp"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdlib>
#include <string_view>

#include <unistd.h>

#include <fmt/format.h>

#include "central/db/pg/hosts.hpp"
#include "central/db/pg/probe.hpp"
#include "central/db/pg/url.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"
#include "common/system/periodic_task.hpp"

namespace tapline::pg {

namespace fs = std::filesystem;

namespace {

constexpr const char* debian_root = "/usr/lib/postgresql";
constexpr std::chrono::seconds version_time_limit{5};
constexpr std::size_t max_version_bytes = 1'000;

/// Returns 18 for "18" and for "pg_dump (PostgreSQL) 18.1", and 0 if the text has no number.
int first_number(std::string_view text) {
    text.remove_prefix(std::min(text.find_first_of("0123456789"), text.size()));
    int number = 0;
    std::from_chars(text.data(), text.data() + text.size(), number);
    return number;
}

int reported_major(const fs::path& program) {
    const ChildEnd end =
        run_tool({program.string(), "--version"}, version_time_limit, max_version_bytes);
    return end.exit_code == 0 ? first_number(end.out) : 0;
}

}  // namespace

std::map<int, fs::path> find_installations(
    const char* program, const char* companion, int wanted_major
) {
    const auto has_both = [&](const fs::path& directory) {
        return ::access((directory / program).c_str(), X_OK) == 0 &&
               ::access((directory / companion).c_str(), X_OK) == 0;
    };
    std::map<int, fs::path> installations;
    const auto add = [&](int major, const fs::path& directory) {
        if (major > 0) {
            installations.emplace(major, directory);
        }
    };
    std::error_code ignored;
    for (const fs::directory_entry& entry : fs::directory_iterator(debian_root, ignored)) {
        if (has_both(entry.path() / "bin")) {
            add(first_number(entry.path().filename().string()), entry.path() / "bin");
        }
    }
    const char* path = std::getenv("PATH");
    for (const std::string& entry : split_at(path == nullptr ? "" : path, ':')) {
        if (wanted_major == 0 ? !installations.empty() : installations.contains(wanted_major)) {
            break;
        }
        const fs::path directory(entry);
        if (directory.is_absolute() && has_both(directory)) {
            add(reported_major(directory / program), directory);
        }
    }
    return installations;
}

fs::path client_programs(int server_major, bool to_restore) {
    // From 17 on pg_restore sets transaction_timeout, which older servers don't know.
    constexpr int strict_since = 17;
    const int newest = to_restore && server_major < strict_since ? strict_since - 1 : 1'000;

    const auto installations = find_installations("pg_dump", "pg_restore", server_major);
    const auto best = installations.lower_bound(server_major);
    if (best == installations.end() || best->first > newest) {
        throw Error(
            ErrorKind::refused,
            "no_postgresql",
            fmt::format(
                "pg_dump and pg_restore for a server of version {} aren't installed ({}/*/bin, "
                "PATH)",
                server_major,
                debian_root
            ),
            fmt::format(
                "apt install postgresql-client-{}, or add their directory to PATH", server_major
            )
        );
    }
    return best->second;
}

Child client_child(const fs::path& program, const ConnectOptions& connect) {
    const ProgramUrl parts = for_programs(connect.url, connect.application_name);
    Child child{{program.string(), "--dbname=" + parts.conninfo}, {}, "/"};
    for (char** each = environ; *each != nullptr; ++each) {
        const std::string_view pair = *each;
        const std::size_t sign = std::min(pair.find('='), pair.size());
        const std::string_view name = pair.substr(0, sign);
        if (name != "DATABASE_URL" && !name.starts_with("POSTGRES_")) {
            child.environment.emplace(name, pair.substr(std::min(sign + 1, pair.size())));
        }
    }
    if (!parts.password.empty()) {
        child.environment["PGPASSWORD"] = parts.password;
    }
    // Its messages are matched and shown.
    child.environment["LC_ALL"] = "C.UTF-8";
    return child;
}

ChildEnd run_client(const Child& child, ChildLimits limits, const ConnectOptions& connect) {
    std::atomic<bool> stop = false;
    std::atomic<Verdict> verdict = Verdict::keep_waiting;
    const std::atomic<bool>* interrupted = std::exchange(limits.stop, &stop);
    Probe probe({connect, settings_of(connect)}, current_deadlines());
    const PeriodicTask watchdog(std::chrono::milliseconds(200), [&] {
        if (interrupted != nullptr && *interrupted) {
            stop = true;
        } else if (!stop) {
            verdict = probe.check();
            stop = verdict != Verdict::keep_waiting;
        }
    });
    try {
        ChildEnd end = run_child(child, limits);
        // Ctrl-C may reach the program itself before the watchdog has passed it on.
        if (interrupted != nullptr && *interrupted) {
            throw Error(
                ErrorKind::refused, "stopped", "stopped", "run it again when you are ready"
            );
        }
        return end;
    } catch (const Error&) {
        if (verdict == Verdict::keep_waiting) {
            throw;
        }
        throw statement_error({describe(verdict)}, false);
    }
}

}  // namespace tapline::pg
