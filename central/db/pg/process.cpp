#include "central/db/pg/process.hpp"

#include <cerrno>
#include <charconv>
#include <csignal>
#include <cstring>
#include <functional>

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "central/db/pg/programs.hpp"
#include "common/error.hpp"
#include "common/system/child.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"

namespace tapline::pg {

namespace {

namespace fs = std::filesystem;

constexpr const char* account_name = "postgres";

/// Only calls that are safe between fork and exec in a program with threads.
bool become(const Account& account) noexcept {
    if (!account.switched) {
        return true;
    }
    return setgroups(account.groups.size(), account.groups.data()) == 0 &&
           setresgid(account.gid, account.gid, account.gid) == 0 &&
           setresuid(account.uid, account.uid, account.uid) == 0;
}

/// Evaluates `condition` in a copy of this process, where it may change the user.
bool holds_in_child(const std::function<bool()>& condition) {
    const pid_t child = fork_child([&] { return condition() ? 0 : 1; });
    if (child < 0) {
        throw Error(
            ErrorKind::storage,
            "spawn",
            fmt::format("can't start another process: {}", std::strerror(errno)),
            "free memory or raise the limit of processes"
        );
    }
    return wait_for_child(child) == 0;
}

int major_of(const fs::path& directory) noexcept {
    const std::string name = directory.filename().string();
    int major = -1;
    const auto parsed = std::from_chars(name.data(), name.data() + name.size(), major);
    return parsed.ec == std::errc{} ? major : -1;
}

}  // namespace

Account postgres_account() {
    Account account;
    account.uid = geteuid();
    account.gid = getegid();
    if (account.uid != 0) {
        return account;
    }
    const passwd* entry = getpwnam(account_name);
    if (entry == nullptr || entry->pw_uid == 0) {
        throw Error(
            ErrorKind::refused,
            "no_account",
            "PostgreSQL doesn't run as root, and there is no account `postgres` to run it as",
            "apt install postgresql, or run tapline-central as an ordinary user"
        );
    }
    account = {entry->pw_uid, entry->pw_gid, {}, account_name, true};
    int count = 64;
    account.groups.resize(static_cast<std::size_t>(count));
    if (getgrouplist(account_name, account.gid, account.groups.data(), &count) < 0) {
        account.groups.resize(static_cast<std::size_t>(count));
        getgrouplist(account_name, account.gid, account.groups.data(), &count);
    }
    account.groups.resize(static_cast<std::size_t>(count));
    return account;
}

fs::path postgres_programs(const std::string& major) {
    const int wanted = major.empty() ? 0 : major_of(major);
    const auto installations = find_installations("postgres", "initdb", wanted);
    if (major.empty() ? installations.empty() : !installations.contains(wanted)) {
        throw Error(
            ErrorKind::refused,
            "no_postgresql",
            fmt::format(
                "PostgreSQL{}'s programs are not installed (/usr/lib/postgresql/*/bin, PATH)",
                major.empty() ? "" : " " + major
            ),
            fmt::format(
                "apt install postgresql{}, or add their directory to PATH",
                major.empty() ? "" : "-" + major
            )
        );
    }
    return major.empty() ? installations.rbegin()->second : installations.at(wanted);
}

pid_t spawn(const Spawn& what, const Account& account) {
    const char* log = what.log.empty() ? "/dev/null" : what.log.c_str();
    const FileDescriptor output(open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
    ChildSetup setup;
    setup.out = setup.err = output.get();
    setup.death_signal = what.death_signal;
    setup.prepare = [&account] {
        setsid();
        // Sockets and lock files of ours must not live on in a server that outlives us.
        for (int fd = STDERR_FILENO + 1; fd < 1024; ++fd) {
            close(fd);
        }
        sigset_t none;
        sigemptyset(&none);
        sigprocmask(SIG_SETMASK, &none, nullptr);
        return become(account) && chdir("/") == 0;
    };
    return start_child(what.arguments, setup);
}

int run(const Spawn& what, const Account& account) {
    return wait_for_child(spawn(what, account));
}

bool can_enter(const fs::path& directory, const Account& account) {
    return holds_in_child([&] { return become(account) && access(directory.c_str(), X_OK) == 0; });
}

bool works_in(pid_t pid, const fs::path& directory) {
    const std::string link = fmt::format("/proc/{}/cwd", pid);
    std::error_code failure;
    // A zombie has no working directory any more.
    const fs::path target = fs::read_symlink(link, failure);
    if (failure != std::errc::permission_denied || geteuid() != 0) {
        return target == directory;
    }
    // In a container, root lacks CAP_SYS_PTRACE, so it must read the link as the process's user.
    struct stat owner {};

    if (lstat(link.c_str(), &owner) != 0 || owner.st_uid == 0) {
        return false;
    }
    std::string buffer(directory.native().size() + 1, '\0');
    return holds_in_child([&] {
        setfsgid(owner.st_gid);
        setfsuid(owner.st_uid);
        const ssize_t length = readlink(link.c_str(), buffer.data(), buffer.size());
        return length == std::ssize(buffer) - 1 && buffer.starts_with(directory.native());
    });
}

std::vector<pid_t> processes_in(const fs::path& directory) {
    std::vector<pid_t> found;
    std::error_code ignored;
    for (const fs::directory_entry& entry : fs::directory_iterator("/proc", ignored)) {
        const int pid = major_of(entry.path());
        if (pid > 0 && works_in(pid, directory)) {
            found.push_back(pid);
        }
    }
    return found;
}

std::string tail(const fs::path& file, std::size_t bytes) {
    return read_file_tail(file, bytes).value_or("");
}

}  // namespace tapline::pg
