// The parts of the journal commands that deal with the user's own revisions.
#pragma once

#include <string>

#include "agent/cli/journal/journal_migrate.hpp"
#include "agent/journal/revisions/revision_log.hpp"
#include "common/command_line.hpp"
#include "common/revision/lineage.hpp"

namespace tapline::cli {

Option* add_revision_directory(Command& command, std::string& directory);

/// Reads DIR/journal; `directory` may also be that folder itself. Call it before becoming the
/// journal's owner, who may not be allowed to read a USB stick. Throws if there is no revision.
[[nodiscard]] revision::Lineage read_revision_directory(const std::string& directory);

/// Also works beside a running agent and on a read-only card. Empty if the file is missing.
[[nodiscard]] journal::UserRevisionState user_state_of(const std::string& file);

/// The log has "" where people see j0001.
[[nodiscard]] std::string user_revision_name(const std::string& id);

/// Whether the target of `upgrade` or `downgrade` is in the user's lineage.
[[nodiscard]] bool targets_user_revision(
    const MigrateArguments& arguments, revision::Direction direction
);

/// Both print the result and return the exit code.
[[nodiscard]] int migrate_user_revisions(
    const MigrateArguments& arguments, revision::Direction direction
);
[[nodiscard]] int stamp_user_revision(const MigrateArguments& arguments);

}  // namespace tapline::cli
