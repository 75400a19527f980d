// The work of `change apply`, which `deploy` also does.
#pragma once

#include <functional>

#include "central/cli/ops/change_run.hpp"
#include "central/ops/change/apply.hpp"

namespace tapline::cli {

struct ApplyOptions {
    ChangeOptions common;
    change::PlanRequest plan;
    MigrationFlags run;

    /// Adds all options except those of the plan.
    void add_to(Command& verb);
};

/// Prints its report, and sets the exit code. `on_confirmed` is called just before the run.
change::ApplyResult apply_and_report(
    Context& context, const ApplyOptions& options, const std::function<void()>& on_confirmed = [] {}
);

}  // namespace tapline::cli
