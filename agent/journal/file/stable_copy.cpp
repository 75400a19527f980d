#include "agent/journal/file/stable_copy.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include <fmt/format.h>

#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/modes.hpp"
#include "common/error.hpp"
#include "common/system/child.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"

namespace tapline::journal {

namespace {

namespace fs = std::filesystem;
using SteadyTime = std::chrono::steady_clock::time_point;

constexpr std::array<const char*, 3> suffixes{"", "-wal", "-journal"};
constexpr int free_attempts = 10;
constexpr int locked_attempts = 3;
constexpr std::chrono::milliseconds pause_between_copies{40};
/// The tap's program waits 5 s for its lock.
constexpr std::chrono::milliseconds max_locked_time{1500};
constexpr std::chrono::seconds max_wait_for_lock{10};
constexpr std::chrono::microseconds wait_slice{50'000};
constexpr std::size_t block_bytes = 1U << 18U;
constexpr const char* copy_name = "journal.db";

// Byte ranges that SQLite locks, from its os.h and wal.c.
constexpr off_t shared_first = 0x40000002;
constexpr off_t shared_size = 510;
constexpr off_t wal_write_lock = 120;
constexpr off_t wal_header_size = 32;

enum class Outcome : int { copied = 0, unstable = 1, io_error = 2, disk_full = 3 };

FileDescriptor open_file(const std::string& path, int flags) {
    return FileDescriptor(::open(path.c_str(), flags | O_CLOEXEC, 0600));
}

struct FileState {
    bool exists = false;
    ino_t inode = 0;
    off_t size = 0;
    timespec changed{};
};

FileState state_of(const std::string& path) {
    struct stat status {};

    if (::stat(path.c_str(), &status) != 0) {
        return {};
    }
    return {true, status.st_ino, status.st_size, status.st_mtim};
}

bool untouched(const FileState& before, const FileState& after) {
    return before.exists == after.exists && before.inode == after.inode &&
           before.size == after.size && before.changed.tv_sec == after.changed.tv_sec &&
           before.changed.tv_nsec == after.changed.tv_nsec;
}

/// Writes (compare = false) or compares the first `size` bytes.
Outcome walk(
    const std::string& from,
    const std::string& to,
    off_t size,
    bool compare,
    const std::optional<SteadyTime>& deadline
) {
    const auto source = open_file(from, O_RDONLY);
    const auto target = open_file(to, compare ? O_RDONLY : (O_WRONLY | O_CREAT | O_TRUNC));
    if (!source || !target) {
        return errno == ENOENT   ? Outcome::unstable
               : errno == ENOSPC ? Outcome::disk_full
                                 : Outcome::io_error;
    }
    std::vector<char> block(block_bytes);
    std::vector<char> other(block_bytes);
    for (off_t at = 0; at < size;) {
        if (deadline && std::chrono::steady_clock::now() > *deadline) {
            return Outcome::unstable;
        }
        const auto want =
            static_cast<std::size_t>(std::min<off_t>(size - at, static_cast<off_t>(block.size())));
        const auto got = ::pread(source.get(), block.data(), want, at);
        if (got <= 0) {
            return got == 0 ? Outcome::unstable : Outcome::io_error;
        }
        const auto bytes = static_cast<std::size_t>(got);
        if (compare) {
            const auto same = ::pread(target.get(), other.data(), bytes, at) == got &&
                              std::memcmp(block.data(), other.data(), bytes) == 0;
            if (!same) {
                return Outcome::unstable;
            }
        } else if (const auto put = ::pwrite(target.get(), block.data(), bytes, at); put != got) {
            return put >= 0 || errno == ENOSPC ? Outcome::disk_full : Outcome::io_error;
        }
        at += got;
    }
    return Outcome::copied;
}

Outcome copy_once(
    const std::string& from, const std::string& to, const std::optional<SteadyTime>& deadline
) {
    std::array<FileState, suffixes.size()> before;
    for (std::size_t i = 0; i < suffixes.size(); ++i) {
        before[i] = state_of(from + suffixes[i]);
    }
    for (const bool compare : {false, true}) {
        for (std::size_t i = 0; i < suffixes.size(); ++i) {
            const auto outcome =
                before[i].exists
                    ? walk(from + suffixes[i], to + suffixes[i], before[i].size, compare, deadline)
                    : Outcome::copied;
            if (outcome != Outcome::copied) {
                return outcome;
            }
        }
    }
    for (std::size_t i = 0; i < suffixes.size(); ++i) {
        const auto after = state_of(from + suffixes[i]);
        // A -wal that grew still holds what was read: commits only append to it.
        const bool grown = std::string_view(suffixes[i]) == "-wal" && before[i].exists &&
                           after.inode == before[i].inode && after.size >= before[i].size;
        if (!grown && !untouched(before[i], after)) {
            return Outcome::unstable;
        }
    }
    return Outcome::copied;
}

/// Waits in the kernel's queue: a writer at full speed holds its lock nearly always, and whoever
/// only looks now and then rarely meets the gap. The child's repeating timer ends the wait.
bool lock_range(int descriptor, short type, off_t start, off_t length, SteadyTime deadline) {
    struct flock range {};

    range.l_type = type;
    range.l_whence = SEEK_SET;
    range.l_start = start;
    range.l_len = length;
    while (std::chrono::steady_clock::now() < deadline) {
        // Of the open file, not of the process: copying opens and closes the same file.
        if (::fcntl(descriptor, F_OFD_SETLKW, &range) == 0) {
            return true;
        }
        if (errno != EINTR) {
            return false;
        }
    }
    return false;
}

void wake_waits_now_and_then() {
    struct sigaction action {};

    action.sa_handler = [](int) {};  // without SA_RESTART, so that it interrupts
    ::sigaction(SIGALRM, &action, nullptr);
    sigset_t alarm;
    ::sigemptyset(&alarm);
    ::sigaddset(&alarm, SIGALRM);
    ::pthread_sigmask(SIG_UNBLOCK, &alarm, nullptr);

    struct itimerval every {};

    every.it_interval.tv_usec = wait_slice.count();
    every.it_value = every.it_interval;
    ::setitimer(ITIMER_REAL, &every, nullptr);
}

void remove_copy(const std::string& to) {
    for (const auto* suffix : suffixes) {
        ::unlink((to + suffix).c_str());
    }
}

/// Keeps writers out for a moment, by SQLite's own locks: SHARED on the file, and in WAL mode the
/// write and checkpoint locks.
Outcome copy_locked(const std::string& from, const std::string& to) {
    const auto main = open_file(from, O_RDONLY);
    if (!main || !lock_range(
                     main.get(),
                     F_RDLCK,
                     shared_first,
                     shared_size,
                     std::chrono::steady_clock::now() + max_wait_for_lock
                 )) {
        return Outcome::unstable;
    }
    // From here on nobody can remove the -wal and the -shm, and outside WAL mode nobody can commit.
    // A -shm that wasn't there when we looked has been made by the time of the next attempt.
    const auto main_held_until = std::chrono::steady_clock::now() + max_locked_time;
    auto outcome = Outcome::unstable;
    for (int attempt = 0; outcome == Outcome::unstable && attempt < locked_attempts; ++attempt) {
        const auto shm = open_file(JournalPaths(from).shm(), O_RDWR);
        if (shm && !lock_range(
                       shm.get(),
                       F_WRLCK,
                       wal_write_lock,
                       2,
                       std::chrono::steady_clock::now() + max_wait_for_lock
                   )) {
            return Outcome::unstable;
        }
        remove_copy(to);
        outcome = copy_once(
            from, to, shm ? std::chrono::steady_clock::now() + max_locked_time : main_held_until
        );
    }
    return outcome;
}

/// SQLite's SHARED lock: the last connection that is closed meanwhile can't delete the -wal, and
/// with it what stands behind a broken frame. Gone with this process.
void keep_wal(const FileDescriptor& main, const std::string& from) {
    if (main && state_of(JournalPaths(from).wal()).size > 0) {
        static_cast<void>(lock_range(
            main.get(),
            F_RDLCK,
            shared_first,
            shared_size,
            std::chrono::steady_clock::now() + pause_between_copies
        ));
    }
}

Outcome copy_in_child(const std::string& from, const std::string& to) {
    wake_waits_now_and_then();
    const auto main = open_file(from, O_RDONLY);
    keep_wal(main, from);
    for (int attempt = 0; attempt < free_attempts; ++attempt) {
        remove_copy(to);
        const auto outcome = copy_once(from, to, std::nullopt);
        if (outcome != Outcome::unstable) {
            return outcome;
        }
        std::this_thread::sleep_for(pause_between_copies);
    }
    return copy_locked(from, to);
}

/// SQLite makes a -wal when it opens the journal; up to a header's size there is nothing in it
/// (SQLite, walIndexRecover).
off_t size_that_counts(const std::string& name, std::string_view suffix) {
    const auto size = state_of(name + std::string(suffix)).size;
    return suffix == "-wal" && size <= wal_header_size ? 0 : size;
}

/// Without the -journal, which whoever has the lock may have begun.
Outcome compare_all(const std::string& from, const std::string& to) {
    for (const std::string suffix : {"", "-wal"}) {
        const auto size = size_that_counts(from, suffix);
        if (size != size_that_counts(to, suffix)) {
            return Outcome::unstable;
        }
        const auto outcome =
            size > 0 ? walk(from + suffix, to + suffix, size, true, std::nullopt) : Outcome::copied;
        if (outcome != Outcome::copied) {
            return outcome;
        }
    }
    return Outcome::copied;
}

template <typename Job>
Outcome run_child(const Job& job) {
    const pid_t child = fork_child([&] { return static_cast<int>(job()); });
    const int code = child > 0 ? wait_for_child(child) : forked_child_threw;
    return code < forked_child_threw ? static_cast<Outcome>(code) : Outcome::io_error;
}

/// Older than any run takes.
constexpr std::chrono::hours left_behind{1};

void remove_leftovers(const fs::path& journal, const std::string& prefix) {
    std::error_code error;
    for (const auto& entry : fs::directory_iterator(journal.parent_path(), error)) {
        const bool old = entry.path().filename().string().starts_with(prefix) &&
                         fs::last_write_time(entry.path(), error) <
                             fs::file_time_type::clock::now() - left_behind;
        if (old && !error) {
            fs::remove_all(entry.path(), error);
        }
    }
}

std::string make_copy_directory(const fs::path& journal) {
    const auto prefix = JournalPaths(journal.filename()).copy_prefix();
    remove_leftovers(journal, prefix);
    std::string pattern = (journal.parent_path() / (prefix + "XXXXXX")).string();
    if (::mkdtemp(pattern.data()) == nullptr) {
        pattern = (fs::temp_directory_path() / (prefix + "XXXXXX")).string();
        if (::mkdtemp(pattern.data()) == nullptr) {
            throw Error(
                ErrorKind::refused,
                "cannot_open",
                fmt::format("{}: {}", pattern, std::strerror(errno)),
                "The journal's directory must be writable for its owner."
            );
        }
    }
    return pattern;
}

}  // namespace

StableCopy::StableCopy(const fs::path& journal) : journal_(journal), directory_(journal) {
    const auto outcome =
        run_child([&] { return copy_in_child(journal.string(), main().string()); });
    switch (outcome) {
        case Outcome::copied:
            break;
        case Outcome::unstable:
            throw Error(
                ErrorKind::storage_busy,
                "unstable",
                fmt::format("{} changes too often to make a consistent copy", journal.string()),
                "Nothing has changed. Stop the tap's program for a moment and run this again."
            );
        case Outcome::disk_full:
            throw Error(
                ErrorKind::storage_full,
                "disk_full",
                fmt::format("no room for a copy of {}", journal.string()),
                "Make room for three times the journal's size, then run this again."
            );
        case Outcome::io_error:
            if (const auto how = unprotect_command(journal); !how.empty()) {
                throw Error(
                    ErrorKind::refused,
                    "no_access",
                    fmt::format(
                        "{}: the mode of the file or its -wal denies access to its owner",
                        journal.string()
                    ),
                    how
                );
            }
            throw Error(
                ErrorKind::storage,
                "io_error",
                fmt::format("{} can't be read", journal.string()),
                "See dmesg; an SD card may be dying."
            );
    }
}

bool StableCopy::still_so() const {
    return run_child([&] { return compare_all(journal_.string(), main().string()); }) ==
           Outcome::copied;
}

void StableCopy::keep_as(const fs::path& name) {
    const auto check = [&](bool good) {
        if (!good) {
            throw Error(
                ErrorKind::storage,
                "io_error",
                fmt::format("{}: {}", name.string(), std::strerror(errno)),
                "Nothing has changed. Check the disk (df, dmesg), then run this again."
            );
        }
    };
    for (const auto& entry : fs::directory_iterator(directory())) {
        check(sync_path(entry.path()));
    }
    check(sync_path(directory()));
    check(::rename(directory().c_str(), name.c_str()) == 0);
    directory_.keep_as(name);
    check(sync_path(name.parent_path()));
}

fs::path StableCopy::main() const {
    return directory_.path() / copy_name;
}

fs::path StableCopy::wal() const {
    return JournalPaths(main()).wal();
}

CopyDirectory::CopyDirectory(const fs::path& journal)
    : ScopedPath(make_copy_directory(journal), Kind::tree) {}

}  // namespace tapline::journal
