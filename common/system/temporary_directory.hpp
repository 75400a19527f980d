// A directory of mode 0700 that is removed with all that it holds.
#pragma once

#include <cstdlib>
#include <filesystem>
#include <string>

#include "common/system/files.hpp"

namespace tapline {

class TemporaryDirectory {
  public:
    /// Throws Error{storage, "write_file"}.
    TemporaryDirectory(const std::filesystem::path& parent, const std::string& prefix) {
        std::string name = (parent / (prefix + "-XXXXXX")).string();
        if (::mkdtemp(name.data()) == nullptr) {
            throw_file_error("write_file", "create", name);
        }
        path_ = name;
    }

    ~TemporaryDirectory() {
        std::error_code ignored;
        std::filesystem::remove_all(path_, ignored);
    }

    TemporaryDirectory(const TemporaryDirectory&) = delete;
    TemporaryDirectory& operator=(const TemporaryDirectory&) = delete;

    [[nodiscard]] const std::filesystem::path& path() const noexcept { return path_; }

  private:
    std::filesystem::path path_;
};

}  // namespace tapline
