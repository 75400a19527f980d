// Asks a person at a terminal to confirm an action after its preview.
#pragma once

#include <string_view>

namespace tapline::cli {

/// Whether both standard input and standard output are a terminal.
[[nodiscard]] bool runs_at_terminal();

/// Throws Error{refused, "not_confirmed"}, which names `action`, unless the answer is yes.
void require_yes(std::string_view question, std::string_view action);

}  // namespace tapline::cli
