// Records the warnings and notices that PostgreSQL sends while a change's revisions run.
#pragma once

#include <cstddef>
#include <functional>

#include "central/ops/plan/record.hpp"
#include "central/schema/revision/run_options.hpp"

namespace tapline::change {

/// Warnings have this limit to themselves, so that other notices can't crowd them out.
inline constexpr std::size_t max_recorded_notices = 100;

/// Calls `work`, which runs revisions with `run`. If they raise notices, it then adds the event
/// `sql_notices`, also if `work` throws.
void record_sql_notices(
    Record& record, revision::RunOptions& run, const std::function<void()>& work
);

}  // namespace tapline::change
