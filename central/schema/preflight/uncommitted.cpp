#include "central/schema/preflight/uncommitted.hpp"

#include <sstream>

#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "common/config.hpp"
#include "common/log.hpp"
#include "common/system/child.hpp"

namespace tapline::preflight {

ChildEnd run_git(const std::string& directory, const std::vector<std::string>& arguments) {
    Child git{{}, {{"PATH", "/usr/bin:/bin"}, {"GIT_OPTIONAL_LOCKS", "0"}, {"LC_ALL", "C"}}, "/"};

    struct stat owner {};

    if (::geteuid() == 0 && ::stat(directory.c_str(), &owner) == 0 && owner.st_uid != 0) {
        git.arguments = {
            "/usr/bin/setpriv",
            fmt::format("--reuid={}", owner.st_uid),
            fmt::format("--regid={}", owner.st_gid),
            "--clear-groups"};
    } else {
        git.environment["HOME"] = process_environment()("HOME").value_or("/");
    }
    git.arguments.insert(git.arguments.end(), {"/usr/bin/git", "-C", directory});
    git.arguments.insert(git.arguments.end(), arguments.begin(), arguments.end());
    return run_child(git, {std::chrono::seconds(60)});
}

Uncommitted uncommitted_files(const std::string& directory) {
    const ChildEnd end = run_git(
        directory, {"status", "--porcelain", "--untracked-files=all", "--ignored", "--", "."}
    );
    if (end.exit_code != 0) {
        return {
            {},
            end.err.empty() ? fmt::format("git failed with exit code {}", end.exit_code)
                            : printable(end.err.substr(0, end.err.find('\n')), 200)};
    }
    Uncommitted uncommitted;
    std::istringstream lines(end.out);
    for (std::string line; std::getline(lines, line);) {
        // Ignored ones count where they are revisions.
        if (!line.starts_with("!!") || line.ends_with(".sql") || line.ends_with('/')) {
            constexpr std::size_t status_columns = 3;
            uncommitted.files.push_back(printable(line.substr(status_columns), 80));
        }
    }
    return uncommitted;
}

}  // namespace tapline::preflight
