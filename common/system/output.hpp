// Makes a program's output safe for a terminal, and reports write errors.
#pragma once

#include <string>
#include <string_view>

namespace tapline {

/// What main returns: a verb whose output was lost, on a full disk say, didn't succeed. Says so on
/// stderr.
[[nodiscard]] int exit_code_after_output(const char* program, int exit_code);

/// Shows control characters as \xNN, except tabs and line ends, so that text from a journal can't
/// give orders to a terminal.
[[nodiscard]] std::string terminal_text(std::string_view text);

}  // namespace tapline
