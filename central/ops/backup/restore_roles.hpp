// Creates a backup's roles on a new server.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ops/backup/bundle.hpp"

namespace tapline::backup {

struct CreatedRoles {
    std::vector<std::string> names;
    /// Printable SQL that the server refused, with its reason. It never shows a password's hash.
    std::vector<std::string> refused;
};

/// Creates those that are missing, with their attributes, settings, passwords and memberships, as
/// far as the session's role may. An existing role only gains its memberships in the new ones. It
/// is one transaction, so it is safe to repeat after a kill.
[[nodiscard]] CreatedRoles create_roles(
    pg::Session& session, const std::vector<BundledRole>& roles
);

}  // namespace tapline::backup
