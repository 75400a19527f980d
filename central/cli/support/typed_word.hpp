// Asks for a confirmation word before an action that is hard to undo.
#pragma once

#include <string>

namespace tapline::cli {

/// "bar-PROD-OK"
[[nodiscard]] std::string word_for(const std::string& database);

/// Whether require_word() can ask a person. Standard output may be a pipe.
[[nodiscard]] bool can_ask_for_word();

/// confirm: what --confirm carried, nothing else: no variable and no file is ever asked. Empty: the
/// person at the terminal is. Throws Error{refused, "not_confirmed"} unless it is the word exactly.
void require_word(const std::string& database, const std::string& confirm, const std::string& what);

}  // namespace tapline::cli
