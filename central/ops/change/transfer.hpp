// Transfers a database's identity after pg_upgrade, a move or a rename.
//
// A change knows its database by the server's system identifier and the database's name. A transfer
// is an event in each change's record. Nothing is stored in the database, so no dump carries it.
#pragma once

#include <string>
#include <vector>

#include "central/ops/plan/plan_validation.hpp"

namespace tapline::change {

struct Transfer {
    DatabaseIdentity from;
    DatabaseIdentity to;
    std::string reason{};
};

/// Finds the database that the session's one replaces: that of the change `from_change`, or else
/// the only other one of the same name. Returns nullopt if there is nothing to transfer. Throws
/// Error{usage, "ambiguous_database"}, and Error{refused, "not_the_successor"} for a database that
/// is unrelated or was used beside the original.
[[nodiscard]] std::optional<Transfer> plan_transfer(
    pg::Session& session, const std::string& directory, const std::string& from_change
);

/// Returns the ids of the transferred changes, the oldest first. Call it with the Lock. It is safe
/// to repeat after a kill, and does nothing if both identities are the same.
std::vector<std::string> transfer_identity(
    const std::string& directory, const Transfer& transfer, const Author& author
);

}  // namespace tapline::change
