// Decides whose name goes into the record of a change.
#pragma once

#include <string>

#include "central/ops/plan/record.hpp"
#include "central/ops/plan/settings.hpp"

namespace tapline::change {

/// Returns "anna@ci, named by runner@build" for the account "runner@build" and the actor "anna".
/// Throws Error{refused, "not_a_ci_user"} unless `ci_users` lists the account's user, and
/// Error{usage, "actor"} if the actor isn't a login name.
[[nodiscard]] std::string named_by_job(
    const std::string& account, std::string actor, const Settings& settings
);

/// The user of this process, or the person whom a CI job names in TAPLINE_ACTOR. Throws as
/// named_by_job().
[[nodiscard]] Author change_author(const Settings& settings);

}  // namespace tapline::change
