#include "agent/journal/file/split_file_detector.hpp"

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <cstdio>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <arpa/inet.h>
#include <fmt/format.h>

#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/lock_holder.hpp"
#include "common/spdlog.hpp"
#include "common/system/file_descriptor.hpp"

namespace tapline::journal {

namespace {

/// https://sqlite.org/walformat.html#the_wal_index_header, in the machine's byte order.
struct IndexHeader {
    std::array<std::uint32_t, 3> version_and_counter{};
    std::array<std::uint8_t, 2> flags{};
    std::uint16_t page_size = 0;  ///< 1 stands for 65536
    std::uint32_t frames = 0;
    std::uint32_t pages = 0;
    std::array<std::uint32_t, 2> last_checksum{};
    std::array<std::uint32_t, 2> salts{};  ///< as they stand in the -wal
    std::array<std::uint32_t, 2> checksum{};
    bool operator==(const IndexHeader&) const = default;
};

/// https://sqlite.org/fileformat2.html#walformat, big-endian.
struct FrameHeader {
    std::array<std::uint32_t, 2> page_and_pages{};
    std::array<std::uint32_t, 2> salts{};
    std::array<std::uint32_t, 2> checksum{};
};

static_assert(sizeof(IndexHeader) == 48 && sizeof(FrameHeader) == 24);
constexpr off_t first_frame_at = 32;

/// The names can't tell this: a program that closes a new journal removes its -wal and our -shm.
bool index_describes_another_wal(int shm, int wal) {
    std::array<IndexHeader, 2> before;
    if (::pread(shm, before.data(), sizeof before, 0) != sizeof before || before[0] != before[1] ||
        before[0].frames == 0) {
        return false;
    }
    const IndexHeader& index = before[0];
    const off_t page_bytes = index.page_size == 1 ? 65536 : index.page_size;
    const off_t frame_bytes = page_bytes + static_cast<off_t>(sizeof(FrameHeader));
    FrameHeader last;
    const auto bytes =
        ::pread(wal, &last, sizeof last, first_frame_at + (index.frames - 1) * frame_bytes);
    const std::array checksum{ntohl(last.checksum[0]), ntohl(last.checksum[1])};
    if (bytes < 0 || (last.salts == index.salts && checksum == index.last_checksum)) {
        return false;
    }
    // A program with the same -wal may have reset it meanwhile; it changes the -shm first.
    std::array<IndexHeader, 2> after;
    return ::pread(shm, after.data(), sizeof after, 0) == sizeof after && after == before;
}

}  // namespace

JournalKeys keys_of(const std::filesystem::path& journal) {
    return {
        key_of(journal), key_of(JournalPaths(journal).wal()), key_of(JournalPaths(journal).shm())};
}

FileSplit detect_split(const std::filesystem::path& journal, const JournalKeys& ours) {
    if (!ours.wal || !ours.shm) {
        return FileSplit::none;
    }
    const JournalKeys now = keys_of(journal);
    const bool new_shm = now.shm && now.shm != ours.shm;
    if (now.wal == ours.wal) {
        if (new_shm) {
            return FileSplit::blocks_writes;
        }
        return now.main && now.main != ours.main ? FileSplit::blocks_checkpoints : FileSplit::none;
    }
    if (index_describes_another_wal(own_descriptor(*ours.shm), own_descriptor(*ours.wal))) {
        return FileSplit::blocks_reads;
    }
    return new_shm && now.main == ours.main ? FileSplit::blocks_checkpoints : FileSplit::none;
}

bool is_deleted(const JournalKeys& ours) {
    const auto has_no_name = [](const std::optional<FileKey>& key) {
        struct stat status {};

        const int descriptor = key ? own_descriptor(*key) : -1;
        return descriptor >= 0 && ::fstat(descriptor, &status) == 0 && status.st_nlink == 0;
    };
    return has_no_name(ours.main) && has_no_name(ours.wal);
}

void withdraw_shm(const std::filesystem::path& journal) {
    const std::string shm = JournalPaths(journal).shm();
    const std::string empty = JournalPaths(journal).empty_shm();

    struct stat old {};

    if (::stat(shm.c_str(), &old) != 0) {
        return;
    }
    FileDescriptor made(
        ::open(empty.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600)
    );
    if (!made) {
        return;
    }
    const bool like_the_old = ::fchmod(made.get(), old.st_mode & 0777U) == 0;
    made.reset();
    // The name stays, so that a command that is just removing all three files doesn't fail.
    const bool exchanged =
        like_the_old &&
        ::renameat2(AT_FDCWD, empty.c_str(), AT_FDCWD, shm.c_str(), RENAME_EXCHANGE) == 0;
    if (!exchanged && errno != ENOENT) {
        ::unlink(shm.c_str());
    }
    ::unlink(empty.c_str());
}

/// SQLite runs its recovery under the write lock when the header's two copies are invalid
/// (https://sqlite.org/walformat.html#recovery).
void invalidate_shm(const std::filesystem::path& journal) {
    const FileDescriptor shm(
        ::open(JournalPaths(journal).shm().c_str(), O_WRONLY | O_NOFOLLOW | O_CLOEXEC)
    );
    if (!shm) {
        return;
    }
    const std::array<IndexHeader, 2> invalid{};
    if (::pwrite(shm.get(), invalid.data(), sizeof invalid, 0) < 0) {
        spdlog::error(
            "{}: its -shm couldn't be reset; end every program that has it open", journal.string()
        );
    }
}

Error split_error(const std::filesystem::path& journal, FileSplit split) {
    if (split == FileSplit::blocks_reads) {
        return replaced_error(
            journal, "its -wal was removed, and another program writes to a new one"
        );
    }
    return {
        ErrorKind::storage_busy,
        "companion_removed",
        fmt::format(
            "{}: the journal, its -wal or its -shm was removed, and another program has made a "
            "new one",
            journal.string()
        ),
        "Run `sudo tapline-agent status`, which names the program to end."};
}

}  // namespace tapline::journal
