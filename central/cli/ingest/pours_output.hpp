// The text and JSON of the `pours` commands. Text shows times in the session's zone, and JSON in
// UTC.
#pragma once

#include <string>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "central/db/pg/session.hpp"
#include "central/ingest/pours/correction.hpp"
#include "central/ingest/pours/explain.hpp"
#include "central/ingest/pours/flags.hpp"
#include "central/ingest/pours/search.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"

namespace tapline::cli::pours_output {

[[nodiscard]] std::string page_text(pg::Session& session, const pours::SearchPage& page);
[[nodiscard]] std::string explanation_text(
    pg::Session& session, const pours::Explanation& explanation
);
[[nodiscard]] std::string effect_text(pg::Session& session, const pours::Effect& effect);
[[nodiscard]] std::string unseen_text(
    const pours::UnseenFlags& flags, const std::vector<settle::Gap>& gaps
);

[[nodiscard]] nlohmann::ordered_json page_json(const pours::SearchPage& page);
[[nodiscard]] nlohmann::ordered_json explanation_json(const pours::Explanation& explanation);
[[nodiscard]] nlohmann::ordered_json effect_json(const pours::Effect& effect, bool applied);
[[nodiscard]] nlohmann::ordered_json unseen_json(
    const pours::UnseenFlags& flags, const std::vector<settle::Gap>& gaps
);

}  // namespace tapline::cli::pours_output
