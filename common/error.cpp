#include "common/error.hpp"

#include <cstdio>
#include <cstdlib>

#include <unistd.h>

#include "common/system/output.hpp"
#include "common/system/terminal.hpp"

namespace tapline {

int exit_code(ErrorKind kind) noexcept {
    switch (kind) {
        case ErrorKind::usage:
            return 2;
        case ErrorKind::refused:
            return 3;
        case ErrorKind::unreachable:
        case ErrorKind::storage_busy:
            return 4;
        case ErrorKind::storage_corrupt:
        case ErrorKind::storage_full:
        case ErrorKind::storage:
        case ErrorKind::data:
        case ErrorKind::protocol:
        case ErrorKind::pg:
        case ErrorKind::bug:
            return 5;
    }
    return 5;
}

std::string render_error(const std::string& program, const Error& error) {
    std::string text = program + ": " + error.what();
    if (!error.sqlstate().empty()) {
        text += " (SQLSTATE " + error.sqlstate() + ")";
    }
    text += '\n';
    if (!error.hint().empty()) {
        text += "  What to do: " + error.hint() + '\n';
    }
    return fit_to_terminal(terminal_text(text), STDERR_FILENO);
}

void check_failed(const char* condition, const char* file, int line) noexcept {
    std::fprintf(
        stderr, "tapline: internal assertion failed: %s at %s:%d\n", condition, file, line
    );
    std::abort();
}

}  // namespace tapline
