// What `change undo` does before it asks: it finds the change, chooses the method and lists the
// losses. recover.hpp then does the rollback.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "central/ops/change/recover.hpp"

namespace tapline::change {

/// Returns the last change that ran on this database. Throws Error{refused, "wrong_state"} if there
/// is none or it is rolled back already, so that a repeated command doesn't undo a second change.
[[nodiscard]] std::string find_change_to_undo(pg::Session& session, const std::string& directory);

/// Adds the options of the change's interrupted rollback, if it has one.
void continue_interrupted_rollback(const Change& change, RollbackRequest& request);

struct RollbackPreview {
    RollbackStrategy strategy;
    std::vector<std::string> losses{};  ///< the names of those that the request doesn't accept
    std::set<std::string> shown{};      ///< for RollbackRequest::shown
};

/// Prints the method and the rows that it would lose. It commits nothing to the live database and
/// opens no hold. It chooses a restore if today's rows make the downgrade fail. The caller holds
/// the Lock and the DatabaseLock.
[[nodiscard]] RollbackPreview preview_rollback(
    const ChangeContext& context,
    const RollbackRequest& request,
    pg::Session& session,
    Record& record
);

}  // namespace tapline::change
