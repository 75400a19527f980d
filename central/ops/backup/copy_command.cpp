#include "central/ops/backup/copy_command.hpp"

#include <algorithm>
#include <vector>

#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/log.hpp"
#include "common/one_line.hpp"
#include "common/strings.hpp"
#include "common/system/child.hpp"
#include "common/system/shell.hpp"

namespace tapline::backup {

namespace fs = std::filesystem;

namespace {

constexpr const char* copy_retry_hint =
    "run `tapline-central backup copy` when that is fixed; until then devices keep their pours";

Child copy_child(const std::string& command, const CopyOptions& options, const fs::path& archive) {
    std::string script;
    for (std::string_view rest = command; !rest.empty();) {
        if (take_prefix(rest, "{file}")) {
            script += in_shell_quotes(archive);
        } else if (take_prefix(rest, "{secrets}")) {
            script += in_shell_quotes(options.secrets);
        } else {
            script += rest.front();
            rest.remove_prefix(1);
        }
    }
    // In a session of its own, the command can't wait at a password prompt, and the time limit ends
    // all that it has started. A later command in a list or a pipeline must not hide a failed copy.
    Child child{
        {"/usr/bin/setsid", "/bin/bash", "--norc", "-o", "pipefail", "-ec", script}, {}, "/"};
    for (char** each = environ; *each != nullptr; ++each) {
        const std::string_view pair = *each;
        const std::string_view name = pair.substr(0, pair.find('='));
        if (name != pair && name != "DATABASE_URL" && name != "PGPASSWORD" &&
            !name.starts_with("POSTGRES_")) {
            child.environment.emplace(name, pair.substr(name.size() + 1));
        }
    }
    return child;
}

/// The error's message goes to the page and to webhooks. The command and its output may hold
/// secrets, so only the hint quotes the output.
void run_copy_step(
    const Child& child,
    std::string_view what,
    const CopyOptions& options,
    const std::atomic<bool>* stop
) {
    constexpr std::size_t quoted_bytes = 400;
    ChildLimits limits{options.timeout};
    limits.stop = stop;
    ChildEnd end;
    try {
        end = run_child(child, limits);
    } catch (const Error& failure) {
        if (failure.code() != "child_limit") {
            throw;
        }
        throw Error(
            ErrorKind::unreachable,
            "copy_failed",
            fmt::format(
                "{} was killed at its limit of {} s (copy_timeout_s) or {} MiB of output",
                what,
                options.timeout.count(),
                limits.bytes >> 20U
            ),
            copy_retry_hint
        );
    }
    if (end.exit_code != 0) {
        std::string said(trimmed(end.err.empty() ? end.out : end.err));
        said.erase(0, said.size() - std::min(said.size(), quoted_bytes));
        throw Error(
            ErrorKind::unreachable,
            "copy_failed",
            fmt::format("{} failed with exit code {}", what, end.exit_code),
            (said.empty() ? "" : printable_message(said, quoted_bytes) + "; ") + copy_retry_hint
        );
    }
}

std::optional<dev_t> device_of(const fs::path& path) {
    struct stat status {};

    return ::stat(path.c_str(), &status) == 0 ? std::optional(status.st_dev) : std::nullopt;
}

/// A disk that isn't mounted leaves an ordinary directory, and rclone, rsync and scp take a
/// destination without its colon for one.
void refuse_local_copy(const std::string& command, const fs::path& file) {
    for (std::string word : split_at(command, ' ')) {
        std::erase_if(word, [](char c) { return c == '"' || c == '\'' || c == ';'; });
        word.erase(0, word.find('=') + 1);
        const fs::path copy = fs::path("/") / word / file.filename();  // the command runs in /
        const auto device = device_of(copy);
        if (!device || (device != device_of(file) && device != device_of("/"))) {
            continue;
        }
        const bool is_path = word.starts_with('/');
        throw Error(
            ErrorKind::unreachable,
            is_path ? "copy_is_local" : "copy_failed",
            fmt::format(
                "the copy command wrote to this machine's own disk; {}",
                is_path ? "that isn't off-site" : "a remote destination needs a colon"
            ),
            fmt::format(
                "{}correct backup.copy_command, and delete {}; {}",
                is_path ? "mount the other disk or " : "",
                printable(copy.string(), 300),
                copy_retry_hint
            )
        );
    }
}

}  // namespace

std::optional<std::string> check_command_of(const std::string& copy_command) {
    std::vector<std::string> words = split_at(trimmed(copy_command), ' ');
    const auto verb = std::ranges::find(words, "copy");
    if (verb == words.end() || fs::path(words.front()).filename() != "rclone" ||
        copy_command.find_first_of(";|&\n") != std::string::npos) {
        return std::nullopt;
    }
    *verb = "check --one-way";
    return joined(words, " ");
}

bool send_file(const CopyOptions& options, const fs::path& file, const std::atomic<bool>* stop) {
    run_copy_step(copy_child(options.command, options, file), "the copy command", options, stop);
    refuse_local_copy(options.command, file);
    const auto check = check_command_of(options.command);
    if (check) {
        run_copy_step(copy_child(*check, options, file), "the upload's check", options, stop);
    }
    return check.has_value();
}

}  // namespace tapline::backup
