// Owns both ends of a pipe.
#pragma once

#include <array>

#include <fcntl.h>

#include "common/system/file_descriptor.hpp"

namespace tapline {

struct Pipe {
    FileDescriptor reader;
    FileDescriptor writer;

    /// Both ends are closed on exec. On failure it returns false and sets errno.
    [[nodiscard]] bool open() noexcept {
        std::array<int, 2> ends{};
        if (::pipe2(ends.data(), O_CLOEXEC) != 0) {
            return false;
        }
        reader.reset(ends[0]);
        writer.reset(ends[1]);
        return true;
    }
};

}  // namespace tapline
