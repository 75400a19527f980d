// Reads files up to a size limit and writes to descriptors. For atomic writes see secret_file.hpp.
// The readers open and close the file, so the warning in file_descriptor.hpp applies to them.
#pragma once

#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

namespace tapline {

inline constexpr std::size_t default_max_file_bytes = std::size_t{1024} * 1024;

/// Throws Error{storage, "read_file"} if the file is missing, unreadable or too large.
[[nodiscard]] std::string read_file(
    const std::filesystem::path& path, std::size_t max_bytes = default_max_file_bytes
);

/// Like read_file(), but returns nullopt if the file doesn't exist.
[[nodiscard]] std::optional<std::string> read_file_if_exists(
    const std::filesystem::path& path, std::size_t max_bytes = default_max_file_bytes
);

/// Throws Error{storage | storage_full, code} with the message "can't <action> <path>: <errno>".
[[noreturn]] void throw_file_error(
    const char* code, const char* action, const std::filesystem::path& path
);

// The functions below are for callers that have an error of their own, or need none. On failure
// they return nullopt or false and set errno.

/// Fails with EFBIG if the file is too large.
[[nodiscard]] std::optional<std::string> try_read_file(
    const std::filesystem::path& path, std::size_t max_bytes = default_max_file_bytes
);

/// Returns the first `max_bytes` of the file, or all of a shorter one.
[[nodiscard]] std::optional<std::string> read_file_head(
    const std::filesystem::path& path, std::size_t max_bytes
);

/// Returns the last `max_bytes` of a regular file, or all of a shorter one.
[[nodiscard]] std::optional<std::string> read_file_tail(
    const std::filesystem::path& path, std::size_t max_bytes
);

/// Reads until the input ends or `max_bytes` have been read.
[[nodiscard]] std::optional<std::string> read_up_to(int descriptor, std::size_t max_bytes);

/// Continues after short and interrupted writes.
[[nodiscard]] bool write_all(int descriptor, std::string_view bytes) noexcept;

/// Calls fsync() on a file or directory. An empty path, which is the parent_path() of a bare file
/// name, means the working directory.
[[nodiscard]] bool sync_path(const std::filesystem::path& path) noexcept;

}  // namespace tapline
