// Rolls a whole change back. The caller holds the Lock and the DatabaseLock.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "central/ingest/settle/quarantine/quarantine.hpp"
#include "central/ops/rollback/rollback_strategy.hpp"

namespace tapline::change {

struct RollbackRequest {
    HoldTimes hold;
    bool by_restore = false;
    bool by_downgrade = false;  ///< although it doesn't bring all data back
    bool charge_again = false;
    std::vector<std::string> lose;  ///< the losses that the operator accepts
    std::set<std::string> shown;    ///< the lists of rows that a preview has printed

    [[nodiscard]] std::optional<RollbackMethod> asked_method() const {
        if (by_restore) {
            return RollbackMethod::restore;
        }
        return by_downgrade ? std::optional(RollbackMethod::downgrade) : std::nullopt;
    }
};

/// Records the attempt, then downgrades or restores. A failure that changed nothing leaves the
/// change in its earlier state.
[[nodiscard]] Restored roll_back(
    const ChangeContext& context,
    const RollbackRequest& request,
    pg::Session& session,
    Record& record,
    const RollbackStrategy& choice
);

/// Ends what a killed process left open, when no step has to be undone.
[[nodiscard]] Restored clean_up_without_rollback(
    const ChangeContext& context, Record& record, const RollbackStrategy& choice
);

/// Tells the operator if a restored copy is left on the server. Never throws an Error.
void report_retained_copy(pg::Session& session, const std::string& copy);

/// Retries the pours that the rolled-back schema refused, and returns how many left quarantine.
[[nodiscard]] std::int64_t retry_refused_pours(
    const pg::ConnectOptions& connect, const settle::OperatorWord& decision
);

}  // namespace tapline::change
