// Writes small files, most of them private, atomically: a power cut leaves either the old file or
// the new one.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

namespace tapline {

/// Mode 0600, replaces what is there. Error{storage | storage_full, "write_file"}.
void write_secret_file(const std::filesystem::path& path, const std::string& text);

/// The same, but never replaces: false when the name is taken.
[[nodiscard]] bool create_secret_file(const std::filesystem::path& path, const std::string& text);

/// For a file that isn't secret: mode and owner of the one that it replaces, else 0644.
void replace_file(const std::filesystem::path& path, const std::string& text);

/// What is in a directory, in no order; none when it isn't there. Error{storage, "read_directory"}
/// when it can't be read: that isn't the same as nothing.
[[nodiscard]] std::vector<std::filesystem::path> list_directory(const std::filesystem::path& path);

/// A directory of mode 0700, with its parents; one that is there is left as it is.
void make_secret_directory(const std::filesystem::path& path);

/// As root, gives a file or directory to the owner of the directory that it stands in: a service
/// that runs as them has to read what an operator wrote there. Else nothing.
void give_to_directory_owner(const std::filesystem::path& path) noexcept;

/// For a process that has keys in its memory: no core file of it, for good.
void forbid_core_dumps() noexcept;

}  // namespace tapline
