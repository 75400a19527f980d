// One waiting pour, and the records that every decision about it writes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "central/db/pg/decode.hpp"
#include "central/ingest/settle/core/settle_row.hpp"
#include "central/ingest/settle/quarantine/quarantine.hpp"

namespace tapline::settle {

struct WaitingRow {
    std::int64_t id = 0;
    std::string journal_id;
    std::int64_t epoch = 0;
    std::string revision;
    RowHash hash{};
    pg::Bytes raw_bytes;
    RawPour raw;
    std::string code;
    PourTime time;
    std::int64_t received_us = 0;
    /// By its recorded time, it is older than central's first contact with its journal.
    bool predates_first_contact = false;
};

/// Returns nullopt if the pour doesn't wait. Takes no lock.
[[nodiscard]] std::optional<WaitingRow> find_waiting_row(pg::Session& session, std::int64_t id);

/// Makes the caller's transaction a settling one, and locks the row. Throws as the decisions in
/// quarantine.hpp do.
[[nodiscard]] WaitingRow lock_waiting_row(pg::Session& session, std::int64_t id);

/// Throws Error{refused, "decided"} or Error{usage, "not_in_quarantine"}.
[[noreturn]] void throw_not_waiting(pg::Session& session, std::int64_t id);

/// Returns the pour with the operator's values in place of the recorded ones.
[[nodiscard]] CheckedPour repaired_pour(const WaitingRow& item, Override instead);

/// The result points into all three arguments.
[[nodiscard]] SettleRow settle_row_of(
    const WaitingRow& item, const CheckedPour& pour, const PourTime& time
);

enum class IfInterrupted { keep_lock, free_guest };

/// A retry in the caller's transaction, which has locked the row and records the decision. It never
/// charges an interrupted pour. `stand_in_card` replaces the card, but not a resent pour's guest.
[[nodiscard]] Preview retry_locked_row(
    pg::Session& session,
    const WaitingRow& item,
    const OperatorWord& word,
    IfInterrupted if_interrupted = IfInterrupted::keep_lock,
    const std::string& stand_in_card = {}
);

void record_decision(
    pg::Session& session,
    const WaitingRow& item,
    const std::string& action,
    const OperatorWord& word,
    const MoveResult& result
);

void mark_dismissed(pg::Session& session, const WaitingRow& item);

/// The journal learns the outcome, "settled" or "dismissed", with its next request.
void release_to_journal(pg::Session& session, const WaitingRow& item, const std::string& outcome);

}  // namespace tapline::settle
