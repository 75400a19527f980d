// Checks the user's journal revisions for `lint`, `verify-migrations` and `rollout start`.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include <nlohmann/json_fwd.hpp>

#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/revision/user_revisions.hpp"

namespace tapline::cli {

struct JournalCheck {
    revision::UserRevisions revisions;
    /// Whether an agent ran the SQL of all revisions without a failure.
    bool sql_verified = false;
    /// Lines for the user: what was verified, and what wasn't and why.
    std::string summary;
    /// The agent's error for the first revision that failed.
    std::optional<Error> failure;
    /// Why no agent could run the SQL.
    std::optional<Error> untested;
};

/// Validates DIR/journal and its `Requires Central` headers, and throws if they are invalid. Then
/// runs `tapline-agent journal verify`, if the agent is installed with this program or on PATH.
/// Needs no database. `writer_sql` names a file with the statements of the tap's program.
[[nodiscard]] JournalCheck verify_journal_revisions(
    const std::filesystem::path& directory, const std::string& writer_sql
);

/// The same, but a failure is thrown.
[[nodiscard]] JournalCheck check_journal_revisions(
    const std::filesystem::path& directory, const std::string& writer_sql = {}
);

[[nodiscard]] nlohmann::ordered_json journal_check_json(const JournalCheck& check);

void add_writer_sql_option(Command& command, std::string& writer_sql);

}  // namespace tapline::cli
