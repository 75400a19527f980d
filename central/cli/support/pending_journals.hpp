// The journal revisions that only `deploy` applies, for the commands that report on PostgreSQL's.
#pragma once

#include <string>
#include <vector>

#include "central/cli/support/context.hpp"

namespace tapline::cli {

struct PendingJournals {
    std::vector<std::string> messages{};
    std::string text{};  ///< with what to do; empty if nothing is pending
};

/// An empty `directory` means the project's. A mistake in the files is only named in the text.
[[nodiscard]] PendingJournals read_pending_journals(
    pg::Session& session, const std::string& directory
);

/// Prints that text as a note.
void note_pending_journals(const Context& context, const std::string& directory);

}  // namespace tapline::cli
