// A person at a terminal reads the page's words. A pipe gets the codes and ids, which are stable.
#pragma once

#include <cstdint>
#include <string>

#include "central/db/pg/session.hpp"
#include "central/ingest/rollout/state.hpp"
#include "central/web/views/view.hpp"

namespace tapline::cli {

/// The page in English, for its sentences.
[[nodiscard]] page::View english_view();

/// From now on, texts say nothing of money or guests if this database only records pours.
void use_bar_wording(pg::Session& session);

/// Returns the page's text for `prefix` and `code` at a terminal, and otherwise the code.
[[nodiscard]] std::string page_word(const std::string& prefix, const std::string& code);

/// The reverse, in any case. Another text is returned as it is.
[[nodiscard]] std::string code_of_word(const std::string& prefix, const std::string& word);

[[nodiscard]] std::string revision_name(const rollout::Plan& plan, const std::string& id);

/// At a terminal, it has the currency of the settings.
[[nodiscard]] std::string amount_text(std::int64_t cents);

/// One pour's volume in the units of the settings, such as "473 ml".
[[nodiscard]] std::string serving_text(std::int64_t ml);
/// The same for a keg or a sum, such as "18.50 l".
[[nodiscard]] std::string bulk_text(std::int64_t ml);

}  // namespace tapline::cli
