// The place that holds a rebuild's backups: a directory, one file, or a remote of rclone's.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

namespace tapline::rebuild {

struct Storage {
    std::string place;
    std::filesystem::path rclone_config{};  ///< empty: rclone's own
    std::filesystem::path downloads{};      ///< where files of a remote go

    /// Whether `place` has the form REMOTE:PATH, and is no local path.
    [[nodiscard]] bool is_remote() const;

    /// Returns the names of its files. Throws Error{unreachable, "fetch_failed"}.
    [[nodiscard]] std::vector<std::string> list() const;

    /// Returns the file's local path, after downloading it if need be. Throws as list().
    [[nodiscard]] std::filesystem::path fetch(const std::string& name) const;
};

}  // namespace tapline::rebuild
