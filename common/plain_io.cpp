#include "common/plain_io.hpp"

#include <cerrno>
#include <fstream>

#include <unistd.h>

namespace tapline {

std::string file_text(const std::filesystem::path& path) {
    std::ifstream in(path, std::ios::binary);
    return {std::istreambuf_iterator<char>(in), {}};
}

void write_to_pipe(int descriptor, std::string_view text) noexcept {
    while (!text.empty()) {
        const auto done = ::write(descriptor, text.data(), text.size());
        if (done < 0 && errno != EINTR) {
            return;
        }
        text.remove_prefix(done < 0 ? 0 : static_cast<std::size_t>(done));
    }
}

}  // namespace tapline
