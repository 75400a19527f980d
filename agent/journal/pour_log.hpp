// The part of a journal that sending needs: read a batch, store an ack, mark rows.
#pragma once

#include <cstdint>
#include <optional>

#include "agent/journal/pours/values.hpp"
#include "common/row_hash.hpp"
#include "common/wire/wire.hpp"

namespace tapline::journal {

/// A log of pours that another program appends to, with a cursor: the seq of the last pour that
/// central has acknowledged. The cursor is only a cache of central's, so storing it late loses
/// nothing.
///
/// Every call blocks on the disk, and only the storage thread may make one. A call that fails
/// throws Error, and may be repeated:
/// - storage_busy: another program has a transaction open.
/// - storage_full: the card has no room. Reading still works.
/// - storage_corrupt: the file is damaged, or its table has an unknown shape.
/// - storage: the disk has failed or is read-only. The caller opens the journal again.
/// - the code "replaced": the file is no longer the one that was opened.
class PourLog {
  public:
    PourLog() = default;
    virtual ~PourLog() = default;
    PourLog(const PourLog&) = delete;
    PourLog& operator=(const PourLog&) = delete;

    /// Returns the seq of the newest pour, or 0 if there is none.
    [[nodiscard]] virtual Seq max_seq() = 0;

    /// Returns the oldest rows with seq > `after` that fit into `limits`, or nullopt if there are
    /// none. Their hashes are chained from `previous`, which is the hash at `after`. A row that
    /// exceeds limits.bytes comes alone, cut and marked as truncated.
    [[nodiscard]] virtual std::optional<wire::Batch> next_batch(
        Seq after, const RowHash& previous, BatchLimits limits
    ) = 0;

    /// Sets the rows of the ack to `confirmed` or `quarantined`, and moves the cursor past them.
    /// The cursor moves in the last transaction, so a kill never leaves a `new` row behind it.
    virtual void record_ack(const AckRecord& ack) = 0;

    /// Sets the cursor to central's, which lies further back after central was restored, and
    /// further ahead after the card was. The rows that it passes become `confirmed`; on the way
    /// back, quarantined ones are queued again. The caller has checked that `hash` is ours at
    /// `cursor`.
    virtual void move_cursor(Seq cursor, const RowHash& hash) = 0;

    /// Changes unacknowledged rows with seq <= `through` from `new` to `held`, which lets the tap
    /// serve its next guest. It marks at most `limit` rows in one transaction, the newest first.
    virtual Marked mark_held(Seq through, std::int64_t limit) = 0;
};

}  // namespace tapline::journal
