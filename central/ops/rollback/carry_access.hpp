// Gives a restored database the live maintainers. Other privileges return to the backup's, because
// in production only a change alters them.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::change {

/// Commits in the copy, which must not be in a transaction. It may be repeated.
void carry_access(pg::Session& live, pg::Session& copy);

/// Throws Error{refused, "access_changed"} if the maintainers changed after carry_access().
void require_access_carried(pg::Session& live, pg::Session& copy);

/// The roles that `grants --revoke` has removed since the backup.
[[nodiscard]] std::vector<std::string> find_revoked_roles(pg::Session& live, pg::Session& copy);

}  // namespace tapline::change
