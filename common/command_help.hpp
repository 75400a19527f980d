// The help of a command, and the errors about a mistyped one. cmake/packages/manual.py reads the
// help's layout. Pure.
#pragma once

#include <string>
#include <vector>

#include "common/command_line.hpp"
#include "common/error.hpp"

namespace tapline {

[[nodiscard]] std::string help_text(const Command& command);

/// Suggests commands with a similar name, or else those whose description has the word.
[[nodiscard]] Error unknown_command_error(const Command& group, const std::string& word);

/// An unknown option among the `unused` words is the likely cause, and replaces the `message`.
[[nodiscard]] Error usage_error(
    const Command& command, const std::vector<std::string>& unused, const std::string& message
);

}  // namespace tapline
