#include "common/system/output.hpp"

#include <cerrno>
#include <cstdio>
#include <cstring>

#include <fmt/format.h>

#include "common/error.hpp"

namespace tapline {

int exit_code_after_output(const char* program, int code) {
    // If an earlier write failed, errno has long been overwritten.
    const int cause = std::fflush(stdout) == 0 ? 0 : errno;
    if (cause == 0 && std::ferror(stdout) == 0) {
        return code;
    }
    const Error error(
        ErrorKind::storage_full,
        "output_lost",
        fmt::format(
            "the output can't be written: {}",
            cause == 0 ? "the output's disk is full, or its reader has ended" : std::strerror(cause)
        ),
        "The command may have done its work. Send the output to a disk with room, or to a program "
        "that reads all of it."
    );
    // Not by fmt, which would throw if stderr goes to the same place.
    std::fputs(render_error(program, error).c_str(), stderr);
    return exit_code(error.kind());
}

std::string terminal_text(std::string_view text) {
    std::string shown;
    for (std::size_t i = 0; i < text.size(); ++i) {
        const auto byte = static_cast<unsigned char>(text[i]);
        const auto next = static_cast<unsigned char>(i + 1 < text.size() ? text[i + 1] : '\0');
        const bool is_layout = byte == '\n' || byte == '\t' || (byte == '\r' && next == '\n');
        if (byte == 0xC2 && next >= 0x80 && next < 0xA0) {  // a C1 control in UTF-8
            shown += fmt::format("\\x{:02x}", next);
            ++i;
        } else if ((byte < 0x20 && !is_layout) || byte == 0x7F) {
            shown += fmt::format("\\x{:02x}", byte);
        } else {
            shown += text[i];
        }
    }
    return shown;
}

}  // namespace tapline
