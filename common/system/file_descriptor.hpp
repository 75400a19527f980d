// Owns a file descriptor and closes it.
#pragma once

#include <cerrno>
#include <utility>

#include <unistd.h>

namespace tapline {

/// Closing any descriptor of a file drops all POSIX locks that the process has on that file. So
/// never open a database that SQLite has open in the same process, nor its -shm file.
class FileDescriptor {
  public:
    FileDescriptor() = default;

    /// Takes the result of open(), socket() or the like, which may be -1.
    explicit FileDescriptor(int descriptor) noexcept : descriptor_(descriptor) {}

    FileDescriptor(FileDescriptor&& other) noexcept : descriptor_(other.release()) {}

    FileDescriptor& operator=(FileDescriptor&& other) noexcept {
        reset(other.release());
        return *this;
    }

    ~FileDescriptor() { reset(); }

    explicit operator bool() const noexcept { return descriptor_ >= 0; }

    [[nodiscard]] int get() const noexcept { return descriptor_; }

    /// Returns the descriptor without closing it.
    [[nodiscard]] int release() noexcept { return std::exchange(descriptor_, -1); }

    /// Preserves errno, so that the caller can still report an earlier failure.
    void reset(int descriptor = -1) noexcept {
        const int saved_errno = errno;
        if (descriptor_ >= 0) {
            ::close(descriptor_);
        }
        descriptor_ = descriptor;
        errno = saved_errno;
    }

  private:
    int descriptor_ = -1;
};

}  // namespace tapline
