// Quotes words for commands that a person copies into a shell.
#pragma once

#include <string>

namespace tapline {

/// As it is where a shell leaves it alone, else in single quotes.
[[nodiscard]] std::string in_shell_quotes(const std::string& text);

}  // namespace tapline
