// Issues device certificates. A device authenticates with a code the first time, and with its
// current certificate afterwards.
#pragma once

#include <string>

#include "central/db/pg/session.hpp"
#include "central/ingest/fleet/devices/caller.hpp"
#include "central/ingest/trust/authority.hpp"
#include "common/wire/wire.hpp"

namespace tapline::fleet {

/// How certificates are issued; made once, read by every thread.
struct Issuer {
    trust::Authority authority;
    std::string roots;  ///< PEM; what a device shall believe
    std::chrono::seconds lifetime{180 * 86'400};
    /// How long a key can be renewed after its newest certificate has expired.
    std::chrono::seconds grace{365 * 86'400};
};

/// Blocks: one short transaction. The same key with the same code gives the same certificate as
/// long as the code is valid: the answer may have been lost. A Problem is one of
/// problems::code_wrong, code_locked, code_expired, code_used (403) or malformed_request (400).
/// With an image token's code, the device becomes a new, pending controller; further Problems are
/// code_used_up and revoked (403).
/// from: the address, for the record. Throws Error{pg | unreachable}.
[[nodiscard]] wire::Outcome<wire::Enrolled> enroll(
    pg::Session& session,
    const Issuer& issuer,
    const wire::EnrollRequest& request,
    const std::string& from
);

/// The next certificate for the same key. A Problem: revoked, not_same_key, grace_over (403),
/// pending (503), malformed_request (400). Throws as enroll.
[[nodiscard]] wire::Outcome<wire::Enrolled> renew(
    pg::Session& session,
    const Issuer& issuer,
    const Caller& caller,
    const wire::RenewRequest& request
);

}  // namespace tapline::fleet
