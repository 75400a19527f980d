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

/// Returns the day before which pours were archived, or "" if the filter's period isn't concerned.
[[nodiscard]] std::string archived_before(pg::Session& session, const Filter& filter);

inline constexpr std::int64_t max_exported_pours = 100'000'000;

/// Writes all pours that match, whatever the filter's page, a thousand at a time.
class PoursCsv {
  public:
    PoursCsv(Filter filter, bool masks_cards, std::int64_t max_pours = max_exported_pours);

    /// Returns "" after the last lines. Throws as search(), and Error{usage, "too_many_pours"}.
    [[nodiscard]] std::string next_lines(const Store& store);

    [[nodiscard]] bool is_done() const { return is_done_; }

  private:
    Filter filter_;
    bool masks_cards_;
    std::int64_t pours_left_;
    bool is_done_ = false;
};

}  // namespace tapline::pours
