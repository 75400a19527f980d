// Detects that another program has migrated `pours` in an adopted journal, and works out which of
// its rows central has acknowledged. Nothing here writes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "agent/journal/file/database.hpp"
#include "agent/journal/schema/sql/create_parts.hpp"

namespace tapline::journal {

/// The job in tapline_step while take_back() runs.
inline constexpr std::string_view take_back_job = "take back";

/// Whether the journal needs take_back(). A table that has only lost its triggers doesn't.
[[nodiscard]] bool is_altered(Database& database);

struct StrayPours {
    std::string table;
    std::int64_t rows = 0;
    bool operator==(const StrayPours&) const = default;
};

/// Returns the copies of `pours` that have ids which `pours` lacks.
[[nodiscard]] std::vector<StrayPours> find_stray_pours(Database& database);

/// Each row's seq becomes its rowid plus `shift`. That puts the rows that are known to be
/// acknowledged at or below the cursor, and all others above it.
struct Numbering {
    std::int64_t shift = 0;
    bool same_seqs = false;    ///< each pour gets the seq that it had
    bool same_hashes = false;  ///< the last acknowledged batch still has its hash
};

[[nodiscard]] Numbering find_numbering(Database& database);

/// The columns of the user's revisions that a rebuild has left out.
[[nodiscard]] std::vector<ColumnText> lost_revision_columns(Database& database);

/// Estimates how many unsent pours a rebuild has left out, from the newest seq that the agent has
/// seen. If it marks pours `held`, rows that are `new` count as later pours.
[[nodiscard]] std::int64_t count_lost_pours(Database& database, bool marks_held);

}  // namespace tapline::journal
