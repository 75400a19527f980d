// The `rollout` commands.
#pragma once

#include "central/cli/support/context.hpp"
#include "central/ingest/rollout/overview.hpp"
#include "central/ingest/rollout/publish.hpp"

namespace tapline::cli {

/// All of these revisions, with the directory's other files.
[[nodiscard]] rollout::Publication publication_of(
    const std::string& directory, revision::UserRevisions revisions
);

[[nodiscard]] rollout::Overview read_rollout(pg::Session& session);

/// Whether a device may still get further by itself.
[[nodiscard]] bool is_advancing(const rollout::Overview& overview);

void add_rollout_commands(Command& app, Context& context);

}  // namespace tapline::cli
