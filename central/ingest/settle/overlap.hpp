// Lets a group do most of its work while another one is being settled, although they share guests.
// Private to central/ingest/settle.
//
//   side by side:  look up the facts, insert the ordinary pours
//   in turn:       reread balances, lock visits, decide, charge, COMMIT
//
// Only the decisions made in turn count. If one differs from a row that was inserted early, the
// transaction fails, and the ladder settles its batches alone.
#pragma once

#include <cstddef>
#include <string_view>
#include <utility>
#include <vector>

#include "central/ingest/settle/rows.hpp"
#include "central/ingest/settle/turn.hpp"

namespace tapline::settle {

inline constexpr std::string_view overlap_conflict_code = "overlap_conflict";

/// Both hooks throw Error{pg, overlap_conflict_code}, and what the session throws.
class Overlap final : public RowHooks {
  public:
    explicit Overlap(Ticket& ticket) : ticket_(ticket) {}

    void before_locks(
        pg::Session& session,
        std::vector<SettleRow>& rows,
        FoundFacts& found,
        const DecideOptions& options
    ) override;
    void after_decisions(std::vector<SettleRow>& rows) override;

  private:
    void book_early(
        pg::Session& session,
        std::vector<SettleRow>& rows,
        const FoundFacts& found,
        const DecideOptions& options
    );

    Ticket& ticket_;
    std::vector<std::pair<std::size_t, RowOutcome>> booked_;  ///< with the index of each row
};

}  // namespace tapline::settle
