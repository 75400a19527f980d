// Completes the certificates from the CA's key where a backup lacks the keys.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "central/ops/rebuild/files.hpp"

namespace tapline::rebuild {

/// Returns the names for a new server certificate, or none if there is no need for one. `names` are
/// the operator's. Adds what is missing to `problems`.
[[nodiscard]] std::vector<std::string> check_certificates(
    const Source& source,
    const Layout& layout,
    const FilePlan& plan,
    std::vector<std::string> names,
    setup::Problems& problems
);

/// Adds ca.pem to a plan that has only ca.key. Throws Error{refused, "wrong_ca_key"} if that key
/// signed none of the devices in the restored database.
void plan_root(pg::Session& restored, const Layout& layout, FilePlan& plan);

}  // namespace tapline::rebuild
