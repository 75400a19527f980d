// Runs one section of a user's revision, on the journal or on a copy. The statements between two
// batch steps form a group, which commits with its progress or its log entry.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <set>
#include <vector>

#include "agent/journal/revisions/options.hpp"
#include "agent/journal/revisions/revision_log.hpp"
#include "agent/journal/schema/sql/writer_statements.hpp"

namespace tapline::journal {

/// A revision may double the journal, and add this much.
inline constexpr std::int64_t max_extra_growth_bytes = std::int64_t{16} << 20U;

struct RunContext {
    const Migration& migration;
    const UserMigrateOptions& options;
    std::vector<WriterStatement> registered;
    /// The real journal's cursor, also for a copy: acknowledgements go on arriving.
    std::function<Seq()> acked;
    bool keeps_used_columns = true;
    /// Whether a drop also waits for unacknowledged values that equal the default.
    bool keeps_defaults = true;
};

struct RunResult {
    std::set<std::size_t> slow_groups;  ///< by their first statements; they need a shadow table
    bool fills_without_batch = false;
    std::int64_t steps = 0;
    std::chrono::milliseconds longest_checkpoint{0};
};

/// Throws storage_busy/"cancelled" if the options say so.
void throw_if_cancelled(const UserMigrateOptions& options);

/// Finds the usual reasons to wait before anything is copied. It doesn't write.
void check_before_run(Database& journal, const RunContext& context);

/// Also checks that the number of pours and the hashes of the unacknowledged ones stay the same.
RunResult run_on_copy(Database& copy, const RunContext& context);

RunResult run_on_journal(Database& journal, const RunContext& context, const RunResult& rehearsal);

}  // namespace tapline::journal
