// Runs revisions in an empty scratch database, to see which schema they make.
#pragma once

#include <functional>

#include "central/schema/catalog/catalog.hpp"
#include "central/schema/catalog/scratch.hpp"
#include "central/schema/revision/lineages/plan_set.hpp"
#include "central/schema/revision/notices.hpp"
#include "common/revision/errors.hpp"

namespace tapline::catalog {

/// A revision fails in an empty database, perhaps only because that lacks the live one's rows or
/// accepted objects. It keeps the code of its cause.
class ReplayError : public Error {
  public:
    explicit ReplayError(const revision::StatementError& cause);

    [[nodiscard]] const revision::Notice& statement() const noexcept { return statement_; }

  private:
    revision::Notice statement_;
};

/// Calls `replay`, and calls it again for a private server if rights on that of `home` defeat it.
/// Throws ReplayError, and what `replay` throws.
void run_replay(const pg::ConnectOptions& home, const std::function<void(Placement)>& replay);

/// Returns the heads that a replay needs for the bar's schema alone. Our own revisions run last and
/// make nothing of the bar's, but beside own tables the bar's revisions may build on them.
[[nodiscard]] revision::AppliedHeads heads_for_bar_schema(
    const revision::LineageSet& set, revision::AppliedHeads heads, bool own_tables
);

/// Runs the revisions up to `heads` (in the order of the set), and reads what they made. Writes
/// that need the live rows are skipped with a notice. Throws ReplayError, and as Runner,
/// ScratchDatabase and read_catalog.
[[nodiscard]] Catalog replay_revisions(
    const revision::LineageSet& set,
    const revision::AppliedHeads& heads,
    const pg::ConnectOptions& server,
    const std::function<void(const revision::Notice&)>& on_notice = {}
);

}  // namespace tapline::catalog
