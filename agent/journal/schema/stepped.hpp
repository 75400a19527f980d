// A migration whose rows don't fit one transaction, beside a tap that goes on writing:
//
//   1. a shadow of the new `pours` is filled in short transactions, by rowid, while triggers record
//      which copied rows the tap changes;
//   2. what changed and what came is copied again, until little of it is left;
//   3. one transaction copies the rest, compares, runs the plan on an empty `pours` and gives the
//      shadow its name: the only moment in which the schema changes;
//   4. the old table is emptied in short transactions and dropped.
//
// kill -9 before 3 leaves the old journal, after it the new one; the next migration of the file
// goes on from there. Needs as much room again as `pours` takes.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "agent/journal/schema/schema_run.hpp"

namespace tapline::journal {

/// What a migration in steps leaves to its caller. Rows are given by rowid.
struct ShadowWork {
    using RowIds = std::vector<std::int64_t>;

    std::string job;                   ///< only a run with the same job resumes this one
    std::int64_t schema = 0;           ///< schema_cookie from before the work was planned
    std::vector<std::string> shadows;  ///< CREATE statements
    /// May read the rows without the write lock. Its result writes them into the shadows.
    std::function<std::function<void()>(const RowIds&)> take;
    std::function<void(const RowIds&)> remove;
    /// Puts the complete shadows in place, in the last transaction.
    std::function<void()> swap;
};

/// Steps 1 to 3; it throws as run_in_steps does. Of the result it fills `steps` and `longest_lock`.
MigrateResult copy_and_swap(
    Database& database, const MigrateOptions& options, const ShadowWork& work
);

/// Whether that plan rebuilds `pours`, and every old rowid may be a seq: rows that must be numbered
/// anew can't be taken one slice after the other.
[[nodiscard]] bool can_go_in_steps(const Run& run, const std::function<Work(const Run&)>& planner);

/// Up to 3; then the caller runs discard_steps. Throws storage_busy/"deadline" when the last step
/// misses swap_deadline, storage_busy/rows_moved_code when somebody changed the schema meanwhile,
/// data/"constraint" or bug/"rows_changed" when the shadow isn't what the table holds. After
/// "deadline" and "busy" the next attempt goes on with what is done; after the others it must go.
MigrateResult run_in_steps(const Run& run, const std::function<Work(const Run&)>& planner);

}  // namespace tapline::journal
