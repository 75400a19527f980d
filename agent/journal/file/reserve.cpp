#include "agent/journal/file/reserve.hpp"

#include <algorithm>
#include <optional>
#include <string_view>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/wal_file.hpp"
#include "common/system/file_descriptor.hpp"

namespace tapline::journal {

namespace {

constexpr std::int64_t most_bytes = std::int64_t{1} << 20U;
constexpr std::int64_t part_of_card = 8;
/// Less isn't worth a write.
constexpr std::int64_t least_bytes = std::int64_t{64} << 10U;
constexpr std::int64_t little_room = std::int64_t{16} << 20U;
/// The card may fill when the WAL is at its longest (longest_wal_frames), and the tap goes on
/// writing until the checkpoint has ended.
constexpr std::int64_t roomy_wal_bytes = std::int64_t{2} << 20U;
constexpr std::int64_t usual_frame_bytes = 4096 + 24;
constexpr std::int64_t least_free_pages = 64;
constexpr std::int64_t new_free_pages = 128;
constexpr std::int64_t full_auto_vacuum = 1;   // gives free pages back at once
constexpr std::int64_t bytes_per_block = 512;  // of st_blocks, on every file system

constexpr std::string_view sql_use_pages =
    "INSERT INTO tapline_hash (batch, epoch, first_seq, last_seq, hash) "
    "VALUES (-1, 0, 0, 0, zeroblob(?1))";
constexpr std::string_view sql_release_pages = "DELETE FROM tapline_hash WHERE batch = -1";

struct Card {
    std::int64_t all = 0;
    std::int64_t free = 0;
};

Card card_of(const std::filesystem::path& file) noexcept {
    struct statvfs system {};

    if (::statvfs(file.parent_path().c_str(), &system) != 0) {
        return {};
    }
    const auto block = static_cast<std::int64_t>(system.f_frsize);
    // The last blocks are root's.
    const auto free = ::geteuid() == 0 ? system.f_bfree : system.f_bavail;
    return {
        static_cast<std::int64_t>(system.f_blocks) * block,
        static_cast<std::int64_t>(free) * block};
}

struct Size {
    std::int64_t bytes = 0;
    std::int64_t on_card = 0;
};

Size size_and_blocks_of(const std::filesystem::path& file) noexcept {
    struct stat status {};

    return ::stat(file.c_str(), &status) == 0
               ? Size{status.st_size, status.st_blocks * bytes_per_block}
               : Size{};
}

int open_to_write(const std::filesystem::path& file, int flags) noexcept {
    return ::open(file.c_str(), O_WRONLY | O_NOFOLLOW | O_CLOEXEC | flags, 0600);
}

}  // namespace

Reserve::Reserve(const std::filesystem::path& real_journal)
    : file_(JournalPaths(real_journal).reserve()), wal_(JournalPaths(real_journal).wal()) {}

bool Reserve::needed() const noexcept {
    return card_of(file_).free < little_room;
}

std::int64_t Reserve::keep() noexcept {
    hold_wal();
    const Card card = card_of(file_);
    const auto whole = std::min(most_bytes, card.all / part_of_card);
    // Others have use for their room, too.
    take(std::min(whole - size_and_blocks_of(file_).bytes, card.free / 2));
    const auto missing = whole - size_and_blocks_of(file_).bytes;
    // Cutting the -wal for the file's sake would give up its blocks, which are the safer reserve.
    const bool spare_wal =
        card.all > little_room && size_and_blocks_of(wal_).bytes <= roomy_wal_bytes;
    return missing < least_bytes || spare_wal ? 0 : missing;
}

std::int64_t Reserve::wal_length_without(std::int64_t bytes) const noexcept {
    const Size wal = size_and_blocks_of(wal_);
    return std::max(wal.bytes, wal.on_card) - bytes;
}

bool Reserve::is_there() const noexcept {
    return size_and_blocks_of(file_).bytes > 0;
}

std::int64_t Reserve::give() noexcept {
    const auto bytes = size_and_blocks_of(file_).bytes;
    return ::unlink(file_.c_str()) == 0 ? bytes : 0;
}

void Reserve::take(std::int64_t bytes) noexcept {
    bytes = std::min(bytes, card_of(file_).free);
    if (bytes < least_bytes) {
        return;
    }
    const auto now = size_and_blocks_of(file_).bytes;
    const FileDescriptor file(open_to_write(file_, O_CREAT));
    if (::posix_fallocate(file.get(), 0, now + bytes) != 0) {
        // Somebody was quicker; a part of it may have been taken.
        [[maybe_unused]] const auto cut = ::ftruncate(file.get(), now);
    }
}

void Reserve::hold_wal() noexcept {
    // A restart continues the WAL behind the frames of the last run.
    const auto used = wal_position(wal_).frames * usual_frame_bytes;
    const auto wanted =
        needed() ? least_wal_bytes : std::max(roomy_wal_bytes, used + least_wal_bytes);
    const auto missing = wanted - size_and_blocks_of(wal_).on_card;
    const auto free = card_of(wal_).free;
    if (missing <= 0 || missing > free + size_and_blocks_of(file_).bytes) {
        return;
    }
    std::optional<Given> room;
    if (missing > free) {
        room.emplace(*this);
    }
    const FileDescriptor wal(open_to_write(wal_, 0));
    // Where the file system can't, the -wal grows as it always did.
    [[maybe_unused]] const auto held = ::fallocate(wal.get(), FALLOC_FL_KEEP_SIZE, 0, wanted);
}

void Reserve::hold_pages(Database& journal) const {
    const auto bytes = new_free_pages * journal.integer("PRAGMA page_size");
    // They go through the -wal, and may be what fills the card.
    if (journal.integer("PRAGMA freelist_count") >= least_free_pages ||
        card_of(file_).free < 4 * bytes ||
        journal.integer("PRAGMA auto_vacuum") == full_auto_vacuum) {
        return;
    }
    try {
        Transaction transaction(journal, Manners::readers_first);
        journal.prepare(sql_use_pages).bind(1, bytes).run();
        journal.exec(sql_release_pages);
        transaction.commit();
    } catch (const Error& failure) {
        const bool later = failure.kind() == ErrorKind::storage_busy ||
                           failure.kind() == ErrorKind::storage_full;  // by a quota
        if (!later) {
            throw;
        }
    }
}

}  // namespace tapline::journal
