// tapline_journal and tapline_hash: central's position in the journal, and the chain hashes of past
// batches.
#pragma once

#include <optional>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/journal/pours/rows.hpp"
#include "agent/journal/pours/values.hpp"

namespace tapline::journal {

/// Of the newest batches every hash stays, of older ones one in this many: enough to meet a
/// restored centre half-way, and the table stays small.
inline constexpr std::int64_t hashes_kept = 64;

/// The hashes of batches with one pour are stored in groups of this size, which saves each ack a
/// page. Until then the cursor's own hash covers these pours, as if they had been one batch.
inline constexpr Seq hashes_per_write = 32;

using ChainPoint = wire::ChainPoint;

class Cursor {
  public:
    explicit Cursor(Database& database);

    /// Without Identity::revision, which the log tells.
    [[nodiscard]] Identity read();
    [[nodiscard]] Seq pruned_through();
    /// The stored point of the chain nearest to and not behind `seq`. Epochs don't matter: the
    /// chain goes on through them, and what lies beyond the start of one is forgotten.
    [[nodiscard]] ChainPoint nearest(Seq seq);
    /// The newest stored points, ascending, at most `limit`.
    [[nodiscard]] std::vector<ChainPoint> newest(std::int64_t limit);

    /// The points after the newest stored one, up to the cursor. Only the cursor's own if the rows
    /// no longer give its hash.
    [[nodiscard]] std::vector<ChainPoint> deferred_points(Rows& rows);

    /// All of these are parts of the caller's transaction.
    void advance(Rows& rows, Seq first_seq, const ChainPoint& point);
    void store_deferred_points(Rows& rows);
    void step_back(const ChainPoint& point);
    void begin_epoch(std::int64_t epoch, const ChainPoint& point);
    void set_prunable(Seq through);
    void set_pruned(Seq through);
    void set_released(std::int64_t through);

  private:
    [[nodiscard]] ChainPoint last_stored();
    void add_hash(std::int64_t epoch, Seq first_seq, const ChainPoint& point);

    Statement read_;
    Statement pruned_;
    Statement nearest_;
    Statement newest_;
    Statement move_;
    Statement begin_epoch_;
    Statement last_batch_;
    Statement add_hash_;
    Statement thin_;
    Statement forget_;
    Statement prunable_;
    Statement released_;
    Statement set_pruned_;
};

}  // namespace tapline::journal
