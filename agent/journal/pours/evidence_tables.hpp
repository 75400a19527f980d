// The two tables with evidence about pours: _tapline_boot and _tapline_pour.
//
// No revision creates them, because an older agent refuses a revision that it doesn't know. Their
// names begin with an underscore, because it reports an unknown `tapline_*` table as drift. A
// journal works without them (docs/reference/journal-format.md).
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "common/wire/wire.hpp"

namespace tapline::journal {

inline constexpr std::string_view boot_evidence_table = "_tapline_boot";
inline constexpr std::string_view pour_evidence_table = "_tapline_pour";

[[nodiscard]] bool is_evidence_table(std::string_view name) noexcept;
[[nodiscard]] bool has_evidence_tables(Database& database);

/// The first `limit` entries after `after`, ascending.
[[nodiscard]] std::vector<wire::ChargeEvidence> read_charge_evidence(
    Database& database, Seq after, std::int64_t limit
);

/// The last row that has charge evidence or was passed to remember_acked; 0 if there is none.
[[nodiscard]] Seq last_remembered_ack(Database& database);

// The following functions write in the caller's transaction.

/// Writes nothing if the tables exist.
void create_evidence_tables(Database& database);

/// Replaces what a row had before. Evidence for a pruned or unwritten row is ignored.
void store_charge_evidence(Database& database, const std::vector<wire::ChargeEvidence>& evidence);

/// Call it before the cursor moves back from `acked`. Numbers above `newest` will be given to new
/// pours, so they are forgotten.
void remember_acked(Database& database, Seq acked, Seq newest);

/// Deletes up to `limit` entries of pours up to `through`.
void prune_evidence(Database& database, Seq through, std::int64_t limit);

}  // namespace tapline::journal
