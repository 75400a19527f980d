// Reads the answers that people type for `gap close`. All functions throw Error{usage}.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "central/ingest/pours/store.hpp"
#include "central/ingest/settle/times/lapses.hpp"

namespace tapline::cli {

inline constexpr const char* gap_answer_forms =
    "a time (20:15), a span (20:00..20:30), `unknown`, or `entered` if it happened when it was "
    "entered";

/// Returns when a change really happened, or nullopt for "entered". A time stands for its whole
/// minute or second. `possible` runs from the start of the gap to the change's entry.
[[nodiscard]] std::optional<settle::Interval> parse_gap_answer(
    pg::Session& session, const std::string& text, const settle::Interval& possible
);

/// Reads "card:UID", "tap:N", "cards", "kegs", "prices" or "all". The bar must have the card or
/// tap.
[[nodiscard]] std::vector<settle::Lapse> parse_unknown_part(
    const pours::Store& store, const std::string& text
);

}  // namespace tapline::cli
