#include "common/system/files.hpp"

#include <algorithm>
#include <array>
#include <cstring>
#include <limits>

#include <fcntl.h>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/system/file_descriptor.hpp"

namespace tapline {

namespace {

FileDescriptor open_for_reading(const char* path) noexcept {
    return FileDescriptor(::open(path, O_RDONLY | O_CLOEXEC));
}

}  // namespace

std::string read_file(const std::filesystem::path& path, std::size_t max_bytes) {
    auto bytes = try_read_file(path, max_bytes);
    if (!bytes) {
        throw_file_error("read_file", "read", path);
    }
    return std::move(*bytes);
}

std::optional<std::string> read_file_if_exists(
    const std::filesystem::path& path, std::size_t max_bytes
) {
    auto bytes = try_read_file(path, max_bytes);
    if (!bytes && errno != ENOENT) {
        throw_file_error("read_file", "read", path);
    }
    return bytes;
}

void throw_file_error(const char* code, const char* action, const std::filesystem::path& path) {
    const int error = errno;
    throw Error(
        error == ENOSPC || error == EDQUOT ? ErrorKind::storage_full : ErrorKind::storage,
        code,
        fmt::format("can't {} {}: {}", action, path.string(), std::strerror(error)),
        "check that the directory exists, has room, and belongs to the user who runs this"
    );
}

std::optional<std::string> try_read_file(const std::filesystem::path& path, std::size_t max_bytes) {
    // Pipes and the files of /proc report no size, so only one more byte shows an excess.
    TAPLINE_CHECK(max_bytes < std::numeric_limits<std::size_t>::max());
    auto bytes = read_file_head(path, max_bytes + 1);
    if (bytes && bytes->size() > max_bytes) {
        bytes.reset();
        errno = EFBIG;
    }
    return bytes;
}

std::optional<std::string> read_file_head(
    const std::filesystem::path& path, std::size_t max_bytes
) {
    const FileDescriptor file = open_for_reading(path.c_str());
    return file ? read_up_to(file.get(), max_bytes) : std::nullopt;
}

std::optional<std::string> read_file_tail(
    const std::filesystem::path& path, std::size_t max_bytes
) {
    const FileDescriptor file = open_for_reading(path.c_str());
    const off_t size = file ? ::lseek(file.get(), 0, SEEK_END) : -1;
    const off_t start =
        std::cmp_greater(size, max_bytes) ? size - static_cast<off_t>(max_bytes) : 0;
    if (size < 0 || ::lseek(file.get(), start, SEEK_SET) < 0) {
        return std::nullopt;
    }
    return read_up_to(file.get(), max_bytes);
}

std::optional<std::string> read_up_to(int descriptor, std::size_t max_bytes) {
    std::string bytes;
    std::array<char, 8192> chunk{};
    while (bytes.size() < max_bytes) {
        const ssize_t count =
            ::read(descriptor, chunk.data(), std::min(chunk.size(), max_bytes - bytes.size()));
        if (count > 0) {
            bytes.append(chunk.data(), static_cast<std::size_t>(count));
        } else if (count == 0) {
            break;
        } else if (errno != EINTR) {
            return std::nullopt;
        }
    }
    return bytes;
}

bool write_all(int descriptor, std::string_view bytes) noexcept {
    while (!bytes.empty()) {
        const ssize_t count = ::write(descriptor, bytes.data(), bytes.size());
        if (count > 0) {
            bytes.remove_prefix(static_cast<std::size_t>(count));
        } else if (count == 0) {
            errno = EIO;
            return false;
        } else if (errno != EINTR) {
            return false;
        }
    }
    return true;
}

bool sync_path(const std::filesystem::path& path) noexcept {
    const FileDescriptor file = open_for_reading(path.empty() ? "." : path.c_str());
    return file && ::fsync(file.get()) == 0;
}

}  // namespace tapline
