// The stages of a change, each with its entry in the record. The `change` commands run one stage
// each, and apply.hpp runs them in sequence. The caller holds the Lock of the changes.
#pragma once

#include "central/ops/change/gates.hpp"
#include "central/ops/change/migrate.hpp"
#include "central/ops/change/planning.hpp"
#include "central/ops/plan/revision_copy.hpp"

namespace tapline::change {

/// Begins the record of a new change in `directory` and announces the change.
[[nodiscard]] Record record_plan(
    const pg::ConnectOptions& connect,
    const Settings& settings,
    const std::string& directory,
    const Planned& planned
);

/// Rehearses on the newest verified backup and records the result, also a failure. Throws
/// Error{refused, "no_backup" | "plan_changed"}.
[[nodiscard]] Rehearsal rehearse_on_backup(const ChangeContext& context, Record& record);

/// The same on a copy that exists already. The rehearsal alters it.
[[nodiscard]] Rehearsal rehearse_on_copy(
    const ChangeContext& context, Record& record, const backup::TrialCopy& restored
);

/// The same for a plan that the record needn't have. Only the server's notices are recorded.
[[nodiscard]] Rehearsal rehearse_plan(
    const ChangeContext& context,
    Record& record,
    const Plan& plan,
    const revision::LineageSet& set,
    const backup::TrialCopy& restored
);

void record_rehearsal(Record& record, const Rehearsal& rehearsal);

/// The files for the event `planned`.
[[nodiscard]] TextsByName plan_files(const Planned& planned);

struct RunResult {
    bool closed = false;  ///< false: the run failed, and the record says why
    std::vector<Gate> gates;
};

/// Runs a change that the operator has confirmed; the caller holds the DatabaseLock. Hours may have
/// passed at the prompt, so the gates are checked again: Error{refused, "gate_shut"}.
[[nodiscard]] RunResult run_confirmed(
    const ChangeContext& context,
    const MigrateOptions& options,
    Record& record,
    const revision::LineageSet& set,
    Lock& lock
);

}  // namespace tapline::change
