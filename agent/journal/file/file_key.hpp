// Which file a path names, and what is said when it names another one than before.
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
