// A file that is removed unless it has been renamed, so that a failed write leaves nothing.
#pragma once

#include <filesystem>
#include <utility>

namespace tapline::backup {

class PartFile {
  public:
    explicit PartFile(std::filesystem::path path) : path_(std::move(path)) {}

    ~PartFile() {
        std::error_code ignored;
        std::filesystem::remove(path_, ignored);
    }

    PartFile(const PartFile&) = delete;
    PartFile& operator=(const PartFile&) = delete;

    [[nodiscard]] const std::filesystem::path& path() const noexcept { return path_; }

  private:
    std::filesystem::path path_;
};

}  // namespace tapline::backup
