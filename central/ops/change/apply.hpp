// Takes a change from plan to close in one call: plan, backup, rehearsal, summary, confirmation and
// run. It keeps no state besides the change's record, so the same call continues after any
// interruption.
#pragma once

#include "central/ops/change/stages.hpp"

namespace tapline::change {

struct ApplyRequest {
    /// An open change with the same title is continued. If it hasn't started and would be planned
    /// differently now, it is abandoned and planned again.
    PlanRequest plan;
    MigrateOptions run;
    std::string command;  ///< the name that `change status` shows for this process
    OpenScratchServer open_scratch_server;
    std::function<void(const std::string& line)> on_stage;
    /// Shows the summary and asks for the confirmation word. Throws to refuse.
    std::function<void(const Change& change, const std::string& summary)> confirm;
};

enum class ApplyOutcome { closed, gate_failed, rehearsal_failed, needs_approval, run_failed };

struct [[nodiscard]] ApplyResult {
    ApplyOutcome outcome = ApplyOutcome::closed;
    Change change;
    std::vector<Gate> failed_gates;
};

/// The change of this database that isn't over yet, if there is one.
[[nodiscard]] std::optional<Change> find_open_change(
    pg::Session& session, const std::string& directory
);

/// Keeps the record in context.settings.directory. With `one_person`, the confirmation also
/// approves the change in every vacant role. Throws what the stages throw.
ApplyResult apply_change(const ChangeContext& context, const ApplyRequest& request);

}  // namespace tapline::change
