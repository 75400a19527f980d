#include "agent/journal/file/restored.hpp"

#include <cstdint>
#include <system_error>
#include <tuple>

#include <fcntl.h>
#include <sys/stat.h>

#include "agent/journal/file/journal_paths.hpp"
#include "agent/journal/file/wal_file.hpp"
#include "common/system/files.hpp"

namespace tapline::journal {

bool is_whole_copy(const std::filesystem::path& file) {
    // https://sqlite.org/fileformat2.html#the_database_header
    constexpr std::size_t write_version_at = 18;
    constexpr std::size_t page_count_at = 28;
    constexpr char without_wal = 1;
    constexpr std::size_t header_bytes = page_count_at + 4;
    std::error_code missing;
    const auto bytes = std::filesystem::file_size(file, missing);
    const auto header = missing ? "" : read_file_head(file, header_bytes).value_or("");
    if (header.size() < header_bytes) {
        return false;
    }
    std::uintmax_t pages = 0;
    for (std::size_t at = page_count_at; at < header.size(); ++at) {
        pages = (pages << 8U) | static_cast<unsigned char>(header[at]);
    }
    return header[write_version_at] == without_wal &&
           bytes >= pages * static_cast<std::uintmax_t>(page_size_of(file));
}

bool is_newer_than_its_lock(const std::filesystem::path& real_journal) {
    const auto lock_path = JournalPaths(real_journal).lock();

    struct statx file {};

    struct statx lock {};

    return ::statx(AT_FDCWD, real_journal.c_str(), 0, STATX_BTIME, &file) == 0 &&
           (file.stx_mask & STATX_BTIME) != 0 &&
           ::statx(AT_FDCWD, lock_path.c_str(), 0, STATX_MTIME, &lock) == 0 &&
           std::tie(file.stx_btime.tv_sec, file.stx_btime.tv_nsec) >
               std::tie(lock.stx_mtime.tv_sec, lock.stx_mtime.tv_nsec);
}

}  // namespace tapline::journal
