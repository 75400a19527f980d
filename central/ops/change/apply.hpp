// Takes a change from plan to close in one call: plan, backup, rehearsal, summary, confirmation and
// run. It keeps no state besides the change's record, so the same call continues after any
// interruption.
#pragma once

#include "central/ops/change/resume.hpp"
#include "central/ops/change/stages.hpp"

namespace tapline::change {

struct ApplyRequest {
    PlanRequest plan;  ///< as for plan_or_resume()
    MigrateOptions run;
    std::string command;  ///< the name that `change status` shows for this process
    Reporter stages;      ///< gets a line for each stage, and the rehearsal's warnings
    /// Shows the summary and asks for the confirmation word. Throws to refuse.
    std::function<void(const Change& change, const std::string& summary)> confirm;
    std::function<void(const Error& error)> on_lock_lost{};  ///< see LockRequest::on_lost
};

enum class ApplyOutcome {
    closed,
    split,
    gate_failed,
    rehearsal_failed,
    needs_approval,
    run_failed
};

struct [[nodiscard]] ApplyResult {
    ApplyOutcome outcome = ApplyOutcome::closed;
    Change change;
    std::vector<Gate> failed_gates;
    std::string summary{};  ///< what there is to approve; only with needs_approval
};

/// Keeps the record in context.settings.directory. With `one_person`, and for tapline's own
/// revisions, the confirmation also approves the change in every vacant role. Throws what the
/// stages throw.
ApplyResult apply_change(const ChangeContext& context, const ApplyRequest& request);

}  // namespace tapline::change
