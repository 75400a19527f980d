#include "agent/journal/file/file_facts.hpp"

#include <system_error>

#include <sys/statvfs.h>

#include <fmt/format.h>

#include "common/error.hpp"

namespace tapline::journal {

Error disk_error(const std::filesystem::filesystem_error& failure) {
    const bool full = failure.code() == std::errc::no_space_on_device;
    return {
        full ? ErrorKind::storage_full : ErrorKind::storage,
        full ? "disk_full" : "io_error",
        fmt::format("{}: {}", failure.path1().string(), failure.code().message()),
        full ? "Make room on the journal's file system (df, du -xh)."
             : "Check the disk and the owner of the files (dmesg, ls -l)."};
}

bool file_exists(const std::filesystem::path& file) {
    try {
        return std::filesystem::exists(file);
    } catch (const std::filesystem::filesystem_error& failure) {
        throw disk_error(failure);
    }
}

void require_file(const std::filesystem::path& file) {
    if (!file_exists(file)) {
        throw Error(
            ErrorKind::usage,
            "no_such_file",
            fmt::format("{}: there is no such file", file.string()),
            "Check the path."
        );
    }
}

std::int64_t size_or_zero(const std::filesystem::path& file) {
    std::error_code missing;
    const auto bytes = std::filesystem::file_size(file, missing);
    return missing ? 0 : static_cast<std::int64_t>(bytes);
}

std::optional<std::int64_t> free_bytes_beside(const std::filesystem::path& file) {
    struct statvfs system {};

    if (::statvfs(file.parent_path().c_str(), &system) != 0) {
        return std::nullopt;
    }
    return static_cast<std::int64_t>(static_cast<std::uint64_t>(system.f_bavail) * system.f_frsize);
}

void require_free_space(const std::filesystem::path& file, std::int64_t needed_bytes) {
    const auto free_bytes = free_bytes_beside(file);
    if (free_bytes && *free_bytes < needed_bytes) {
        throw Error(
            ErrorKind::storage_full,
            "disk_full",
            fmt::format(
                "{}: {} bytes are free, {} are needed",
                file.parent_path().string(),
                *free_bytes,
                needed_bytes
            ),
            "Nothing was changed. Make room, then run this again."
        );
    }
}

}  // namespace tapline::journal
