// The first part of every deployment, which mends whatever the gate refuses
// (central/db/access/current_schema.hpp). It needs none of the bar's revision files.
#pragma once

#include "central/ops/deploy/deployment.hpp"

namespace tapline::deploy {

/// Applies tapline's pending revisions, in production as a change of their own, and renews the
/// grants of central's roles. It returns a Stop if the bar's revisions can't follow yet, which
/// includes a dry run with such work. It installs tapline nowhere.
[[nodiscard]] Result upgrade_own_schema(Deployment& deployment);

}  // namespace tapline::deploy
