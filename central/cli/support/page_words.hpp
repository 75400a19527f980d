// A person at a terminal reads the page's words. A pipe gets the codes and ids, which are stable.
#pragma once

#include <cstdint>
#include <string>

#include "central/ingest/rollout/state.hpp"
#include "central/web/views/view.hpp"

namespace tapline::cli {

/// The page in English, for its sentences.
[[nodiscard]] const page::View& english_view();

/// Returns the page's text for `prefix` and `code` at a terminal, and otherwise the code.
[[nodiscard]] std::string page_word(const std::string& prefix, const std::string& code);

/// The reverse, in any case. Another text is returned as it is.
[[nodiscard]] std::string code_of_word(const std::string& prefix, const std::string& word);

[[nodiscard]] std::string revision_name(const rollout::Plan& plan, const std::string& id);

/// At a terminal, it has the currency of the settings.
[[nodiscard]] std::string amount_text(std::int64_t cents);

}  // namespace tapline::cli
