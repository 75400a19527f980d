#include "central/db/pg/private_server.hpp"

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <thread>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "central/db/pg/process.hpp"
#include "common/log.hpp"

namespace tapline::pg {

namespace fs = std::filesystem;

namespace {

constexpr std::string_view prefix = "tapline-private-";

/// Whoever works there is ended first: a copy of a whole database may lie in it.
void remove_with_server(const fs::path& directory) {
    constexpr int patience = 100;
    const fs::path data = fs::path(directory) / "data";
    for (int tries = 0; tries < patience; ++tries) {
        const auto left = processes_in(data);
        if (left.empty()) {
            break;
        }
        for (const pid_t pid : left) {
            ::kill(pid, SIGKILL);
        }
        std::this_thread::sleep_for(std::chrono::milliseconds(50));
    }
    std::error_code failure;
    fs::remove_all(directory, failure);
    if (failure) {
        fmt::print(
            stderr,
            "{} can't be removed ({}): remove it by hand\n",
            directory.string(),
            failure.message()
        );
    }
}

/// A server's keeper holds the lock for as long as it lives; a number may belong to anybody by now.
bool is_left_behind(const fs::path& directory) {
    const std::string name = directory.filename().string();

    struct stat found {};

    if (!name.starts_with(prefix) || ::lstat(directory.c_str(), &found) != 0 ||
        !S_ISDIR(found.st_mode) || found.st_uid != ::geteuid()) {
        return false;
    }
    const int lock = ::open((directory / "lock").c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW);
    if (lock < 0) {
        const int pid = std::atoi(name.c_str() + prefix.size());
        return pid > 0 && ::kill(pid, 0) != 0 && errno == ESRCH;
    }
    const bool free = ::flock(lock, LOCK_EX | LOCK_NB) == 0;
    ::close(lock);
    return free;
}

/// Processes know their directory by its real name.
fs::path real(const fs::path& directory) {
    std::error_code ignored;
    const fs::path known = fs::canonical(directory, ignored);
    return ignored ? directory : known;
}

std::string next_private_name() {
    static int count = 0;
    return fmt::format("{}{}{}", prefix, ::getpid(), ++count == 1 ? "" : fmt::format("-{}", count));
}

}  // namespace

void sweep_private_directories(const fs::path& beside) {
    std::error_code ignored;
    for (const auto& entry : fs::directory_iterator(real(beside), ignored)) {
        if (is_left_behind(entry.path())) {
            remove_with_server(entry.path());
        }
    }
}

PrivateDirectory::PrivateDirectory(const fs::path& beside)
    : path_(real(beside) / next_private_name()) {
    sweep_private_directories(beside);
    // PostgreSQL's own account enters it, whatever root's umask is.
    std::error_code ignored;
    fs::create_directory(path_, ignored);
    fs::permissions(path_, fs::perms(0755), ignored);
}

PrivateDirectory::~PrivateDirectory() {
    remove_with_server(path_);
}

PrivateServer::PrivateServer(const fs::path& beside, const std::string& major)
    : directory_(beside), server_(directory_.path(), {major, "tapline_private", true}) {}

PrivateServer::~PrivateServer() {
    server_.stop();
}

}  // namespace tapline::pg
