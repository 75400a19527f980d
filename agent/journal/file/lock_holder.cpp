#include "agent/journal/file/lock_holder.hpp"

#include <algorithm>
#include <map>
#include <system_error>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>

#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/proc.hpp"
#include "common/log.hpp"
#include "common/parse_integer.hpp"
#include "common/system/file_descriptor.hpp"
#include "common/system/files.hpp"

namespace tapline::journal {

namespace {

std::optional<FileKey> key_of_descriptor(int descriptor) {
    struct stat status {};

    return ::fstat(descriptor, &status) == 0 ? std::optional(FileKey{status.st_dev, status.st_ino})
                                             : std::nullopt;
}

/// The first process whose lock a lock of ours (F_RDLCK or F_WRLCK) would meet there.
std::optional<Pid> lock_holder(int descriptor, short kind, LockedBytes bytes) {
    struct flock wanted {};

    wanted.l_type = kind;
    wanted.l_whence = SEEK_SET;
    wanted.l_start = static_cast<off_t>(bytes.first);
    wanted.l_len = static_cast<off_t>(bytes.last - bytes.first + 1);
    const bool told = descriptor >= 0 && ::fcntl(descriptor, F_GETLK, &wanted) == 0;
    return told && wanted.l_type != F_UNLCK ? std::optional<Pid>(std::max<pid_t>(wanted.l_pid, 0))
                                            : std::nullopt;
}

std::optional<Pid> lock_holder(const std::filesystem::path& file, short kind, LockedBytes bytes) {
    const auto key = key_of(file);
    return key ? lock_holder(own_descriptor(*key), kind, bytes) : std::nullopt;
}

FileDescriptor open_read_only(const std::filesystem::path& file) {
    return FileDescriptor(::open(file.c_str(), O_RDONLY | O_CLOEXEC));
}

/// https://sqlite.org/fileformat2.html#file_format_version_numbers
bool header_says_wal(int descriptor) {
    constexpr off_t write_version = 18;
    char version = 0;
    return ::pread(descriptor, &version, 1, write_version) == 1 && version == 2;
}

/// Whether the -shm counts frames although this -wal has none. Any program that opens the journal
/// puts an empty -wal in the place of a removed one, so its being there proves nothing.
/// https://sqlite.org/walformat.html#the_wal_index_header
bool lacks_frames(const std::filesystem::path& wal, int shm) {
    constexpr off_t frames_at = 16;
    constexpr std::uintmax_t smallest_frame_bytes = 24 + 512;
    std::uint32_t frames = 0;
    std::error_code missing;
    return ::pread(shm, &frames, sizeof frames, frames_at) == sizeof frames && frames > 0 &&
           std::filesystem::file_size(wal, missing) < smallest_frame_bytes;
}

}  // namespace

int own_descriptor(const FileKey& file) {
    // This is asked before every transaction and at every poll, and listing the descriptors
    // costs more than the transaction.
    thread_local std::map<ino_t, int> remembered;
    if (const auto at = remembered.find(file.inode);
        at != remembered.end() && key_of_descriptor(at->second) == file) {
        return at->second;
    }
    if (remembered.size() >= max_proc_entries) {
        remembered.clear();
    }
    for (const auto& entry : list_descriptors("/proc/self")) {
        const int descriptor = parse_integer<int>(entry.link.filename().string()).value_or(-1);
        if (descriptor >= 0 && key_of(entry.link) == file) {
            return remembered[file.inode] = descriptor;
        }
    }
    return -1;
}

std::optional<Pid> user_with_other_companions(const std::filesystem::path& journal) {
    std::error_code missing;
    const auto key = key_of(journal);
    if (!key || !std::filesystem::is_regular_file(journal, missing) || own_descriptor(*key) >= 0) {
        return std::nullopt;
    }
    const auto file = open_read_only(journal);
    const int descriptor = file.get();
    // A connection in WAL mode keeps a shared lock on both the journal and its -shm while it lives.
    const auto user = lock_holder(descriptor, F_WRLCK, journal_lock_bytes);
    if (!file || (user && (lock_holder(descriptor, F_RDLCK, journal_lock_bytes) ||
                           !header_says_wal(descriptor)))) {
        return std::nullopt;
    }
    const auto real = std::filesystem::canonical(journal, missing);
    const auto shm_key = key_of(JournalPaths(real).shm());
    if (!shm_key || !key_of(JournalPaths(real).wal())) {
        return user;
    }
    if (own_descriptor(*shm_key) >= 0) {
        return std::nullopt;
    }
    const auto shm = open_read_only(JournalPaths(real).shm());
    const auto of_shm = shm ? lock_holder(shm.get(), F_WRLCK, shm_lock_bytes) : user;
    if (shm && of_shm && lacks_frames(JournalPaths(real).wal(), shm.get())) {
        return of_shm;
    }
    if (!user) {
        // A program that copies its open journal loses its lock on it, and still uses that file.
        // If it uses another, a checkpoint of ours would move its pours into the wrong file.
        return of_shm && has_open(fmt::format("/proc/{}", *of_shm), *key) ? std::nullopt : of_shm;
    }
    return of_shm ? std::nullopt : user;
}

std::optional<Pid> writer_of(const std::filesystem::path& journal) {
    return lock_holder(JournalPaths(journal).shm(), F_WRLCK, write_lock_bytes);
}

std::optional<Pid> sole_user_of(const std::filesystem::path& journal) {
    return lock_holder(journal, F_RDLCK, journal_lock_bytes);
}

std::optional<Pid> reader_of(const std::filesystem::path& journal) {
    return lock_holder(JournalPaths(journal).shm(), F_WRLCK, read_mark_bytes);
}

unsigned read_marks_of(const std::filesystem::path& journal) {
    const auto shm = key_of(JournalPaths(journal).shm());
    const int descriptor = shm ? own_descriptor(*shm) : -1;
    const auto writer = lock_holder(descriptor, F_WRLCK, write_lock_bytes);
    unsigned marks = 0;
    for (auto byte = read_mark_bytes.first; byte <= read_mark_bytes.last; ++byte) {
        const auto holder = lock_holder(descriptor, F_WRLCK, {byte, byte});
        marks = (marks << 1U) | (holder && holder != writer ? 1U : 0U);
    }
    return marks;
}

std::optional<Pid> other_user_of(const FileKey& file, LockedBytes bytes) {
    return lock_holder(own_descriptor(file), F_WRLCK, bytes);
}

std::string describe_process(Pid pid, const std::string& command) {
    if (pid == 0) {
        return "a process in another container";
    }
    const auto first_end = std::min(command.find('\0'), command.size());
    std::string shown = command.substr(0, first_end);
    if (first_end < command.size()) {
        // "python3 /opt/tap/main.py": the script says more than its interpreter.
        const auto second =
            command.substr(first_end + 1, command.find('\0', first_end + 1) - first_end - 1);
        shown += second.starts_with('/') ? " " + second : "";
    }
    return shown.empty() ? fmt::format("process {}", pid)
                         : fmt::format("process {} ({})", pid, printable(shown, 160));
}

std::string describe_process(Pid pid) {
    return describe_process(
        pid,
        read_file_head(fmt::format("/proc/{}/cmdline", pid), default_max_file_bytes).value_or("")
    );
}

}  // namespace tapline::journal
