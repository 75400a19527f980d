// The pages that find, explain and correct charged pours. Pure.
#pragma once

#include <optional>

#include "central/ingest/pours/correction.hpp"
#include "central/ingest/pours/explain.hpp"
#include "central/ingest/pours/flags.hpp"
#include "central/ingest/pours/pours_csv.hpp"
#include "central/ingest/pours/search.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"
#include "central/web/views/labels.hpp"
#include "common/error.hpp"

namespace tapline::page {

struct SearchResult {
    std::vector<std::string> bars;
    std::string archived_before;  ///< a day, or empty
    pours::Filter filter;
    pours::SearchPage found;
    std::vector<pours::PourPlace> places;
    Labels labels;
    /// Set if the list holds all unseen pours of a flag, so that one button may mark them.
    std::optional<pours::UnseenFlags> unseen;
    std::optional<Error> input_error;  ///< shown instead of the list
};

[[nodiscard]] Page search_page(const View& view, const SearchResult& result);

[[nodiscard]] Page charge_page(
    const View& view, const pours::Explanation& explanation, const Labels& labels
);

/// `confirmation` is the form that applies the correction.
[[nodiscard]] Page effect_page(
    const View& view, const pours::Effect& effect, const Labels& labels, const Html& confirmation
);

/// The gap's times are in the page's zone.
[[nodiscard]] Page gap_page(const View& view, const settle::Gap& gap);

}  // namespace tapline::page
