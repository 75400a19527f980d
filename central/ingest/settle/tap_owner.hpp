// Whether a pour's tap is one that its controller may report for.
#pragma once

#include <vector>

#include "central/db/pg/pipeline.hpp"
#include "central/db/pg/session.hpp"
#include "central/ingest/settle/core/decision.hpp"
#include "central/ingest/settle/core/settle_row.hpp"

namespace tapline::settle {

/// Only a controller with a list of taps has foreign ones.
class ForeignTaps {
  public:
    /// Queues one statement.
    ForeignTaps(pg::Session& session, const std::vector<SettleRow>& rows);

    /// Sets Facts::foreign_tap.
    void mark(std::vector<Facts>& facts) const;

  private:
    std::vector<std::vector<std::size_t>> rows_;  ///< per pair of journal and tap
    pg::Pending foreign_;
};

}  // namespace tapline::settle
