// Reads what a restore has lost, for a person who must enter it again: from the database that
// `rebuild` has set aside, and from the pours that taps couldn't resend.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "central/ingest/settle/recovery/gap_review.hpp"

namespace tapline::settle {

inline constexpr std::int64_t max_lost_changes = 1'000;

/// Returns the name under which a database is first set aside. Later ones add "_2" and so on.
[[nodiscard]] std::string damaged_name_of(const std::string& database);

/// Returns the last five databases that were set aside for this one.
[[nodiscard]] std::vector<std::string> list_damaged_databases(pg::Session& session);

/// Returns the oldest max_lost_changes of each subject in that period, by time. The subject
/// "balances" has a guest's key and the change in cents. A table that can't be read is left out.
[[nodiscard]] std::vector<EnteredChange> read_lost_changes(pg::Session& damaged, const Gap& gap);

/// The first lost pours of a journal, which its tap no longer had.
struct PrunedPours {
    std::string device;
    std::int64_t first_seq = 0;
    std::int64_t last_seq = 0;
};

[[nodiscard]] std::vector<PrunedPours> list_pruned_pours(pg::Session& session, const Gap& gap);

}  // namespace tapline::settle
