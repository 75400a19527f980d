// The values that a journal (agent/journal/journal.hpp) takes and returns.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/pour.hpp"
#include "common/row_hash.hpp"
#include "common/wire/wire.hpp"

namespace tapline::journal {

struct Identity {
    std::string journal_id;  ///< UUID, made at adoption
    std::int64_t epoch = 1;
    std::string revision;  ///< "j0001"
    Seq adopted_through = 0;
    Seq acked_through = 0;  ///< cache of central's cursor
    RowHash acked_hash{};   ///< the chain at acked_through
    Seq prunable_through = 0;
    Seq pruned_through = 0;  ///< rows up to here may be gone
    std::int64_t released_through = 0;
    bool salvaged = false;  ///< or taken back, since the epoch began: a new one is due
    Seq acked_before = 0;   ///< the highest that acked_through has ever been
    std::string drift{};    ///< describes the latest repair of the table; usually empty
};

struct Counts {
    Seq max_seq = 0;
    std::int64_t depth = 0;  ///< rows with seq > acked_through; see backlog.hpp
    std::optional<std::string> oldest_recorded_at;  ///< of the oldest un-acked row that has a time
    std::int64_t wal_pages = 0;
    std::int64_t free_bytes = 0;
    std::int64_t file_bytes = 0;      ///< of the journal without its -wal
    std::int64_t reusable_bytes = 0;  ///< of these, what pruned pours left for later ones
    std::int64_t rows_kept = 0;       ///< about: from the first that may be there to the last
    bool free_bytes_known = true;     ///< if false, free_bytes is 0
};

struct BatchLimits {
    std::int64_t rows = static_cast<std::int64_t>(wire::max_batch_rows);
    std::int64_t bytes = static_cast<std::int64_t>(wire::max_batch_bytes);
};

struct PruneOrder {
    std::chrono::seconds running{};  ///< since this journal was opened, by a clock that never jumps
    std::chrono::seconds keep{};     ///< how long acked pours stay at least
    std::int64_t rows = 500;         ///< at most, under one lock
    /// Fewer aren't worth it: each removal touches pages all over the index of ids.
    std::int64_t at_least = 2'000;
};

struct Pruned {
    std::int64_t rows = 0;
    bool more = false;  ///< what was begun goes on: the same order, at_least = 1
    Seq through = 0;    ///< pours up to here may be gone
    std::optional<std::int64_t> pours_per_day;
};

/// What central said of one batch, as it is written down in the journal.
struct AckRecord {
    Seq first_seq = 0;
    Seq acked_through = 0;
    RowHash hash{};
    std::vector<Seq> quarantined;
    std::vector<wire::Released> released;
    Seq prunable_through = 0;
    std::vector<wire::ChargeEvidence> evidence{};  ///< of rows and releases; the last one counts
};

struct Marked {
    std::int64_t rows = 0;  ///< changed
    bool more = false;      ///< some haven't been looked at yet
};

}  // namespace tapline::journal
