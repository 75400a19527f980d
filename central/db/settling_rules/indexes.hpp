// A section of the settling rules may name the indexes that keep it fast as the bar's tables grow:
// `-- Index: visits (card_uid)`. tapline reports those that are missing, and creates none.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "central/db/settling_rules/rules.hpp"

namespace tapline::bar {

struct MissingIndex {
    std::string section;
    std::string table;
    std::string create_sql;
    std::int64_t table_rows = 0;  ///< the planner's estimate
    bool slows_settling = true;   ///< otherwise only commands run the section
    bool is_unchecked = false;    ///< this role may not read its columns, so it may well exist
};

/// Reads no rows, and needs an open transaction. Throws Error{data, "bad_rules"} for a malformed
/// line, and what the session throws.
[[nodiscard]] std::vector<MissingIndex> find_missing_indexes(
    pg::Session& session, const Rules& rules
);

/// One sentence. If the index is known to be missing, it ends with the SQL.
[[nodiscard]] std::string missing_index_text(const MissingIndex& index);

}  // namespace tapline::bar
