// Brings the lost server's roles back, and makes sure that central's own can log in.
#pragma once

#include <map>
#include <string>

#include "central/ops/backup/restore_roles.hpp"
#include "central/ops/setup/problem.hpp"

namespace tapline::rebuild {

/// The roles in central's URLs, with their passwords.
using Logins = std::map<std::string, std::string>;

/// Adds a problem for each one that is missing, unless the session's role may create it.
void check_logins(pg::Session& session, const Logins& logins, setup::Problems& problems);

struct RestoredRoles {
    std::vector<std::string> names;
    std::vector<std::string> notes{};  ///< what is left for the operator
};

/// The passwords of `logins` stand in for hashes that the backup couldn't read.
[[nodiscard]] RestoredRoles restore_roles(
    pg::Session& session, const backup::Bundle& bundle, const Logins& logins
);

}  // namespace tapline::rebuild
