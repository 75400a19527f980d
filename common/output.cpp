#include "common/output.hpp"

#include <cerrno>
#include <cstdio>
#include <cstring>

#include <fmt/format.h>

#include "common/error.hpp"

namespace tapline {

int exit_code_after_output(const char* program, int code) {
    if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) {
        return code;
    }
    const Error error(
        ErrorKind::storage_full,
        "output_lost",
        fmt::format("the output can't be written: {}", std::strerror(errno)),
        "Make room where the output goes, then run this again."
    );
    fmt::print(stderr, "{}", render_error(program, error));
    return exit_code(error.kind());
}

}  // namespace tapline
