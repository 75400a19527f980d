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

/// Writes all pours that match, whatever the filter's page, a thousand at a time.
class PoursCsv {
  public:
    PoursCsv(Filter filter, bool masks_cards);

    /// Returns "" after the last lines. Throws as search().
    [[nodiscard]] std::string next_lines(const Store& store);

    [[nodiscard]] bool is_done() const { return is_done_; }

  private:
    Filter filter_;
    bool masks_cards_;
    bool is_done_ = false;
};

}  // namespace tapline::pours
