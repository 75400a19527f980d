// Asks a person at a terminal to confirm an action after its preview.
#pragma once

#include <optional>
#include <string_view>

namespace tapline::cli {

/// Whether both standard input and standard output are a terminal.
[[nodiscard]] bool runs_at_terminal();

/// Returns nullopt for any other answer.
[[nodiscard]] std::optional<bool> ask_yes_or_no(std::string_view prompt);

/// Throws Error{refused, "not_confirmed"}, which names `action`, unless the answer is yes.
void require_yes(std::string_view question, std::string_view action);

}  // namespace tapline::cli
