// Reads a token or a password from stdin.
#pragma once

#include <csignal>
#include <cstdio>
#include <string>

#include <termios.h>
#include <unistd.h>

namespace tapline {

/// Returns one line without its end, cut at `max_bytes`. A terminal shows the prompt but not the
/// input. Ctrl-C is read as a character, so that the terminal is restored before SIGINT is raised.
[[nodiscard]] inline std::string read_secret_line(const char* prompt, std::size_t max_bytes) {
    constexpr cc_t ctrl_c = 3;
    termios original{};
    const bool is_terminal = ::tcgetattr(STDIN_FILENO, &original) == 0;
    if (is_terminal) {
        termios hidden = original;
        hidden.c_lflag &= ~static_cast<tcflag_t>(ECHO | ISIG);
        hidden.c_cc[VEOL] = ctrl_c;
        ::tcsetattr(STDIN_FILENO, TCSANOW, &hidden);
        std::fputs(prompt, stderr);
    }
    std::string line;
    int next = std::getchar();
    while (next != EOF && next != '\n' && next != ctrl_c && line.size() < max_bytes) {
        line.push_back(static_cast<char>(next));
        next = std::getchar();
    }
    if (is_terminal) {
        ::tcsetattr(STDIN_FILENO, TCSANOW, &original);
        std::fputc('\n', stderr);
        if (next == ctrl_c) {
            line.clear();
            std::raise(SIGINT);
        }
    }
    return line;
}

}  // namespace tapline
