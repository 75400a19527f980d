#include "agent/own_table/snapshot.hpp"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <system_error>
#include <thread>

#include <fcntl.h>
#include <sys/stat.h>

#include <fmt/format.h>

#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/lock_holder.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::own_table {

namespace {

namespace fs = std::filesystem;
using Obstacle = FileState::Obstacle;

// https://sqlite.org/fileformat2.html, and os_unix.c for the locks.
constexpr std::size_t main_header_bytes = 100;
constexpr std::size_t wal_header_bytes = 32;
constexpr std::size_t read_version_at = 19;
constexpr char wal_read_version = 2;
constexpr std::int64_t reserved_byte = journal::journal_lock_bytes.first + 1;
constexpr std::int64_t shared_byte = journal::journal_lock_bytes.last;

constexpr int max_attempts = 200;
constexpr std::chrono::milliseconds between_attempts{5};
constexpr std::int64_t fewest_rows = 16;

FileDescriptor open_to_read(const fs::path& path) {
    return FileDescriptor(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
}

/// Returns the kind of lock that somebody holds on the byte, or F_UNLCK.
int lock_on(const FileDescriptor& file, std::int64_t byte) {
    struct flock probe {};

    probe.l_type = F_WRLCK;
    probe.l_whence = SEEK_SET;
    probe.l_start = byte;
    probe.l_len = 1;
    return file && ::fcntl(file.get(), F_OFD_GETLK, &probe) == 0 ? probe.l_type : F_UNLCK;
}

FileState::Part part_of(const FileDescriptor& file, std::size_t header_bytes) {
    struct stat status {};

    if (!file || ::fstat(file.get(), &status) != 0) {
        return {};
    }
    const auto inode = static_cast<std::int64_t>(status.st_ino);
    return {
        {inode, status.st_size, status.st_mtim.tv_sec, status.st_mtim.tv_nsec},
        read_up_to(file.get(), header_bytes).value_or("")};
}

[[noreturn]] void throw_overlapped(const fs::path& file) {
    throw Error(
        ErrorKind::storage_busy,
        "overlapped",
        fmt::format("{} is locked or being written, so it can't be read", file.string()),
        "If this lasts, remove PRAGMA locking_mode=EXCLUSIVE from the program, or end its open "
        "transaction."
    );
}

void refuse_obstacle(const fs::path& file, const FileState& state) {
    const auto refuse = [&file](const char* code, const std::string& why, const char* hint) {
        throw Error(ErrorKind::storage, code, fmt::format("{} {}", file.string(), why), hint);
    };
    switch (state.obstacle) {
        case Obstacle::none:
            return;
        case Obstacle::being_written:
            throw_overlapped(file);
        case Obstacle::missing:
            return refuse(
                "unreadable_file",
                "can't be opened: " + std::generic_category().message(state.open_errno),
                "If the file has moved, put a symbolic link in its place. If it has a new owner, "
                "run `sudo tapline-agent journal handover FILE`."
            );
        case Obstacle::hot_journal:
            return refuse(
                "hot_journal",
                "is half written, because its program ended during a commit",
                "Start that program, which repairs the file from its -journal."
            );
        case Obstacle::hidden_wal:
            return refuse(
                "hidden_wal",
                "is open in WAL mode with a -wal that isn't beside it, as in a container that "
                "mounts only the file, so its newest rows can't be seen",
                "Stop that program cleanly, because its -wal is deleted with the container. Then "
                "mount the file's directory instead (docker: -v /home/tap:/app/data)."
            );
    }
}

}  // namespace

// Locks come first: a commit that ends after they were read still changes the header.
FileState state_of(const fs::path& file) {
    std::error_code missing;
    const journal::JournalPaths paths(fs::weakly_canonical(file, missing));
    FileState state;
    const FileDescriptor main = open_to_read(file);
    if (!main) {
        state.open_errno = errno;
        state.obstacle = Obstacle::missing;
        return state;
    }
    const int lock = lock_on(main, shared_byte);
    const bool is_reserved = lock_on(main, reserved_byte) != F_UNLCK;
    const bool shares_wal =
        lock_on(open_to_read(paths.shm()), journal::shm_lock_bytes.last) != F_UNLCK;
    const std::string rollback = part_of(open_to_read(paths.rollback_journal()), 1).header;
    const FileDescriptor wal = open_to_read(paths.wal());
    state.main = part_of(main, main_header_bytes);
    state.wal = part_of(wal, wal_header_bytes);
    const std::string& header = state.main.header;
    const bool is_wal_mode =
        header.size() == main_header_bytes && header[read_version_at] == wal_read_version;
    if (lock == F_WRLCK && !(is_wal_mode && wal)) {
        state.obstacle = Obstacle::being_written;
    } else if (lock == F_RDLCK && is_wal_mode && !shares_wal) {
        state.obstacle = Obstacle::hidden_wal;
    } else if (!is_reserved && !rollback.empty() && rollback.front() != '\0') {
        state.obstacle = Obstacle::hot_journal;
    }
    return state;
}

void read_snapshot(const fs::path& file, const std::function<void(journal::Database&)>& read) {
    const FileState before = state_of(file);
    refuse_obstacle(file, before);
    // Frames that are appended to the -wal leave ours alone. A checkpoint changes the main file,
    // and a new round of the -wal changes its header.
    const auto confirm = [&] {
        test_slow_at("table.read");
        const FileState after = state_of(file);
        if (after.obstacle != Obstacle::none || after.main != before.main ||
            after.wal.header != before.wal.header) {
            throw_overlapped(file);
        }
    };
    try {
        journal::Database database(file, {.unlocked = true});
        read(database);
    } catch (const Error&) {
        confirm();
        throw;
    }
    confirm();
}

void retry_overlapped(
    std::int64_t& rows, std::int64_t max_rows, const std::function<void()>& attempt
) {
    for (int number = 1;; ++number) {
        try {
            attempt();
            rows = std::min(rows * 2, max_rows);
            return;
        } catch (const Error& error) {
            // A program that is just opening or closing the file shows the other two for a moment.
            const std::string& code = error.code();
            if (number == max_attempts ||
                (code != "overlapped" && code != "hidden_wal" && code != "hot_journal")) {
                throw;
            }
        }
        rows = std::max(rows / 2, fewest_rows);
        std::this_thread::sleep_for(between_attempts);
    }
}

void read_whole(const fs::path& file, const std::function<void(journal::Database&)>& read) {
    std::int64_t rows = fewest_rows;
    retry_overlapped(rows, rows, [&] { read_snapshot(file, read); });
}

}  // namespace tapline::own_table
