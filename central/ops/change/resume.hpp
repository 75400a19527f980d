// Decides whether a request continues the open change, replaces it or starts a new one.
#pragma once

#include "central/ops/change/planning.hpp"
#include "central/ops/plan/change_context.hpp"

namespace tapline::change {

/// The change of this database that isn't over yet, if there is one.
[[nodiscard]] std::optional<Change> find_open_change(
    pg::Session& session, const std::string& directory
);

/// Returns the record of the change to work on; call it with the Lock. Members of `request` that
/// are empty are taken from the open change.
///
/// An open change that hasn't started and would be planned differently now is replaced, if the
/// request has its title, or if it is the caller's own and has no approval. Throws as make_plan(),
/// which refuses a request for anything but the open change.
[[nodiscard]] Record plan_or_resume(const ChangeContext& context, PlanRequest request);

}  // namespace tapline::change
