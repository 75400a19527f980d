// The texts and the JSON of the command `gap`.
#pragma once

#include <cstdint>
#include <string>

#include <nlohmann/json_fwd.hpp>

#include "central/ingest/pours/store.hpp"
#include "central/ingest/settle/recovery/gap_review.hpp"

namespace tapline::cli {

/// In the session's time zone, with its offset, as an answer may be typed.
[[nodiscard]] std::string gap_time_text(pg::Session& session, std::int64_t time_us);

/// Such as "card 8c5efc0c went to Baker Alex".
[[nodiscard]] std::string entered_change_text(
    const pours::Store& store, const settle::EnteredChange& change
);

/// Such as "the keg of tap 2".
[[nodiscard]] std::string lapse_text(const settle::Lapse& lapse);

[[nodiscard]] nlohmann::ordered_json review_json(
    const pours::Store& store, const settle::GapReview& review
);

/// Takes the result of review_json().
[[nodiscard]] std::string review_text(
    const settle::GapReview& review, const nlohmann::ordered_json& json
);

}  // namespace tapline::cli
