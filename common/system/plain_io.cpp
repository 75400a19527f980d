#include "common/system/plain_io.hpp"

#include <cerrno>
#include <fstream>

#include <unistd.h>

#include "common/error.hpp"

namespace tapline {

std::string file_text(const std::filesystem::path& path) {
    std::ifstream in(path, std::ios::binary);
    try {
        return {std::istreambuf_iterator<char>(in), {}};
    } catch (const std::ios_base::failure& failure) {
        throw Error(
            ErrorKind::storage,
            "read_file",
            path.string() + " can't be read: " + failure.code().message(),
            "Check that the path names a file and that its disk works."
        );
    }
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
