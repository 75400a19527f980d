// Hashes a role's password on this side, so that the server can't log it.
#pragma once

#include <string>

#include "central/db/pg/session.hpp"

namespace tapline::pg {

/// Returns a SCRAM verifier for ALTER ROLE … PASSWORD. Throws Error{data, "nul_byte"}.
[[nodiscard]] std::string hash_password(
    Session& session, const std::string& role, const std::string& password
);

}  // namespace tapline::pg
