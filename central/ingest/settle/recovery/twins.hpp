// Finds the earlier copies of a pour. It comes again from an older card image, a clone, a rebuilt
// table or a new journal, and keeps the latest decision on it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/pipeline.hpp"
#include "central/ingest/settle/core/settle_row.hpp"
#include "common/wire/wire.hpp"

namespace tapline::settle {

/// Looks in all journals for each row's id; the bar's own table comes with the facts. A row that
/// has no usable id, or was settled under another, is found by its row hash, in the other epochs
/// and copies of its journal. A row from the quarantine needs no search.
class TwinSearch {
  public:
    /// Only queues the statements.
    TwinSearch(
        pg::Session& session, const std::vector<SettleRow>& rows, const DecideOptions& options
    );

    void add_to(std::vector<SettleRow>& rows, const std::vector<Facts>& facts) const;

  private:
    pg::Pending by_id_;
    std::vector<pg::Pending> by_hash_;
};

/// Sets the origin of each row whose id the bar's table has with other values.
void read_origins(
    pg::Session& session, std::vector<SettleRow>& rows, const std::vector<Facts>& facts
);

/// Returns the id that the tap gave the pour, or "" if PostgreSQL can't hold it.
[[nodiscard]] std::string pour_id_of(const RawPour& raw, const CheckedPour& checked);

/// Returns the first row of the batch that differs from the archived receipt of its seq.
[[nodiscard]] std::optional<Seq> find_archived_mismatch(
    pg::Session& session, const wire::Batch& batch
);

}  // namespace tapline::settle
