// Settled pours with their bars, for lists and spreadsheets.
#pragma once

#include "central/ingest/pours/search.hpp"

namespace tapline::pours {

struct PourPlace {
    std::string bar;
    std::string day;   ///< the bar's business day
    std::string time;  ///< in the session's zone
};

/// One for each pour.
[[nodiscard]] std::vector<PourPlace> places_of(
    pg::Session& session, const std::vector<SettledPour>& found
);

struct CsvOptions {
    std::size_t max_pours = 100'000;
    bool masks_cards = false;
};

/// All pours that match, whatever the filter's page. Throws as search(), and Error{usage,
/// "too_many_pours"}.
[[nodiscard]] std::string pours_csv(
    const Store& store, Filter filter, const CsvOptions& options = {}
);

}  // namespace tapline::pours
