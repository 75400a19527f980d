// A file or directory that is removed at the end of a scope, so that a failure leaves nothing.
#pragma once

#include <filesystem>
#include <utility>

namespace tapline {

/// It creates nothing, and ignores a failure to remove. A kill leaves the path behind, so the next
/// run has to find it by its name.
class ScopedPath {
  public:
    enum class Kind {
        file,  ///< or an empty directory
        tree,
    };

    explicit ScopedPath(std::filesystem::path path, Kind kind = Kind::file)
        : path_(std::move(path)), kind_(kind) {}

    ~ScopedPath() { remove(); }

    ScopedPath(const ScopedPath&) = delete;
    ScopedPath& operator=(const ScopedPath&) = delete;

    [[nodiscard]] const std::filesystem::path& path() const noexcept { return path_; }

    /// Removes it now, such as what a killed run has left under this name.
    void remove() const {
        std::error_code ignored;
        if (!kept_ && kind_ == Kind::tree) {
            std::filesystem::remove_all(path_, ignored);
        } else if (!kept_) {
            std::filesystem::remove(path_, ignored);
        }
    }

    /// It stays, under the name to which the caller may have moved it.
    void keep_as(std::filesystem::path name) noexcept {
        path_ = std::move(name);
        kept_ = true;
    }

  private:
    std::filesystem::path path_;
    Kind kind_;
    bool kept_ = false;
};

}  // namespace tapline
