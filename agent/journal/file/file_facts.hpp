// Whether a file exists, how large it is, and how much space is free beside it.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>

#include "common/error.hpp"

namespace tapline::journal {

/// Returns storage_full/"disk_full" or storage/"io_error".
[[nodiscard]] Error disk_error(const std::filesystem::filesystem_error& failure);

/// Throws disk_error() if the disk can't tell.
[[nodiscard]] bool file_exists(const std::filesystem::path& file);

/// Throws usage/"no_such_file".
void require_file(const std::filesystem::path& file);

/// In bytes; 0 if the file is missing or its size can't be read.
[[nodiscard]] std::int64_t size_or_zero(const std::filesystem::path& file);

/// Bytes that an ordinary user may still write in the file's directory; nullopt: unknown.
[[nodiscard]] std::optional<std::int64_t> free_bytes_beside(const std::filesystem::path& file);

/// Throws storage_full/"disk_full". Passes if the free space is unknown: the write that follows
/// then says what is wrong.
void require_free_space(const std::filesystem::path& file, std::int64_t needed_bytes);

}  // namespace tapline::journal
