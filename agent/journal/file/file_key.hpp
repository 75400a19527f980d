// Identifies the file at a path, and builds the error for a file that was replaced.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include <sys/types.h>

#include "common/error.hpp"

namespace tapline::journal {

struct FileKey {
    dev_t device = 0;
    ino_t inode = 0;
    bool operator==(const FileKey&) const = default;
};

/// nullopt: there is no such file.
[[nodiscard]] std::optional<FileKey> key_of(const std::filesystem::path& file);

/// storage/"replaced": the journal has to be opened anew before anything is read or written.
[[nodiscard]] Error replaced_error(const std::filesystem::path& file, const std::string& what);

}  // namespace tapline::journal
