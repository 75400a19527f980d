// The work of `upgrade` and `downgrade`, which `deploy` also does.
#pragma once

#include "central/cli/support/revision_options.hpp"

namespace tapline::cli {

void migrate(Context& context, const RevisionOptions& options, revision::Direction direction);

/// Grants what new settling rules need. The revisions are already committed, so a failure is only a
/// warning.
void update_settling_roles(const Context& context, pg::Session& used, bool migrated);

}  // namespace tapline::cli
