// The devices' certificates as central has stored them.
#pragma once

#include <vector>

#include "central/db/pg/session.hpp"
#include "common/net/pki.hpp"

namespace tapline::fleet {

/// The newest one of each device that isn't revoked, by name. `tls init` and `rebuild` call
/// it at any revision, and it is empty before t0005_trust.
[[nodiscard]] std::vector<pki::Certificate> issued_certificates(pg::Session& session);

}  // namespace tapline::fleet
