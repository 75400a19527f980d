// The work of `upgrade` and `downgrade`, which `deploy` also does.
#pragma once

#include "central/cli/support/revision_options.hpp"

namespace tapline::cli {

void migrate(Context& context, const RevisionOptions& options, revision::Direction direction);

}  // namespace tapline::cli
