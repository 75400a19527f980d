#include "agent/journal/file/file_lock.hpp"

#include <array>
#include <cerrno>
#include <cstring>
#include <string>
#include <string_view>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/modes.hpp"
#include "agent/journal/file/mount.hpp"
#include "common/error.hpp"

namespace tapline::journal {

namespace {

constexpr std::string_view unknown_holder = "?";
constexpr std::string_view ended = "ended ";

/// What the lock file says after a clean end.
std::string end_with(const std::string& wal) {
    struct stat status {};

    if (::stat(wal.c_str(), &status) != 0) {
        status = {};
    }
    return fmt::format(
        "{}{} {}.{:09}", ended, status.st_size, status.st_mtim.tv_sec, status.st_mtim.tv_nsec
    );
}

std::string holder(int descriptor) {
    std::array<char, 80> text{};
    const auto length = ::pread(descriptor, text.data(), text.size() - 1, 0);
    return length > 0 ? std::string(text.data(), static_cast<std::size_t>(length))
                      : std::string(unknown_holder);
}

}  // namespace

FileLock::FileLock(const std::filesystem::path& journal) {
    refuse_write_protected(journal);
    const std::string path = JournalPaths(journal).lock();

    struct stat status {};

    const bool exists = ::stat(journal.c_str(), &status) == 0;
    if (exists && status.st_nlink > 1) {
        throw Error(
            ErrorKind::refused,
            "hard_linked",
            fmt::format("{} has {} names (hard links)", journal.string(), status.st_nlink),
            "SQLite keeps a separate -wal for each name, so pours written under another name would "
            "be lost. Find the other names with find -samefile, stop all writers, and keep only "
            "one name."
        );
    }
    const mode_t mode = exists ? (status.st_mode & 0666U) : 0644U;
    descriptor_.reset(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, mode));
    if (!descriptor_) {
        if (errno == EROFS) {
            throw read_only_error(journal.parent_path(), path);
        }
        if (errno == EIO) {
            throw Error(
                ErrorKind::storage,
                "io_error",
                fmt::format("{}: the card has stopped answering", path),
                "Restart the machine, because the journal can't be copied until then. After the "
                "restart, save the journal before anything else. See dmesg; the card is probably "
                "dying."
            );
        }
        throw Error(
            ErrorKind::refused,
            "cannot_open",
            fmt::format("{}: {}", path, std::strerror(errno)),
            errno == ELOOP ? "The path is a symbolic link. Check where it points, then remove it."
                           : "The directory must be writable for the journal's owner."
        );
    }
    // The umask took bits away. Fails only for a lock that somebody else made, which then works as
    // it is.
    [[maybe_unused]] const int widened = ::fchmod(descriptor_.get(), mode);
    if (::flock(descriptor_.get(), LOCK_EX | LOCK_NB) != 0) {
        const auto pid = holder(descriptor_.get());
        throw Error(
            ErrorKind::refused,
            "locked",
            fmt::format("{} is in use by another tapline-agent, process {}", journal.string(), pid),
            "Only one agent can use a journal: stop the service first, e.g. systemctl stop "
            "tapline-agent."
        );
    }
    wal_ = JournalPaths(journal).wal();
    const auto before = holder(descriptor_.get());
    const bool told_end = before.starts_with(ended);
    left_behind_ = before != unknown_holder && !told_end;
    wal_moved_ = told_end && before != end_with(wal_);
    const auto pid = fmt::format("{}", ::getpid());
    // For the message of the next one who comes, and for left_behind(); the lock doesn't depend on
    // it. On the disk at once: a power cut is what the mark is for.
    if (::ftruncate(descriptor_.get(), 0) == 0) {
        [[maybe_unused]] const auto written =
            ::pwrite(descriptor_.get(), pid.data(), pid.size(), 0);
        [[maybe_unused]] const auto synced = ::fdatasync(descriptor_.get());
    }
}

FileLock::~FileLock() {
    if (!keep_mark_) {
        const auto end = end_with(wal_);
        const bool emptied = ::ftruncate(descriptor_.get(), 0) == 0;
        [[maybe_unused]] const auto written =
            emptied ? ::pwrite(descriptor_.get(), end.data(), end.size(), 0) : 0;
    }
}

}  // namespace tapline::journal
