// Gives a copy of another controller's journal an id of its own (docs/reference/forks.md, Copied
// journals).
//
// A copy's id is a UUID of version 8 that ends in the same 8 bytes as the original's. The ids alone
// thus tell which journals may share rows, even after a restore or a salvage.
// Calls with a session are parts of a hello's transaction.
#pragma once

#include <optional>
#include <string>

#include "central/db/pg/session.hpp"
#include "common/wire/wire.hpp"

namespace tapline::fleet {

/// For a hello with another controller's journal, whose row the caller has locked. Returns nullopt
/// if this may be the original under a wrong name. The new journal is registered only if the sender
/// has wire::new_journal_capability. Repeating the call is safe.
[[nodiscard]] std::optional<wire::NewJournal> offer_new_journal(
    pg::Session& session, const std::string& controller, const wire::Hello& hello
);

/// Marks a copy and its original again after a restore or a downgrade has lost their marks.
void restore_copy_marks(pg::Session& session, const wire::Hello& hello);

[[nodiscard]] bool is_copy_id(const std::string& journal_id);

}  // namespace tapline::fleet
