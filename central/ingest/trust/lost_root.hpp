// Recreates the root certificate of a CA of which only the key is left. A device accepts any root
// with the same key and name, and that name is the issuer of the device's own certificate.
#pragma once

#include <string>
#include <vector>

#include "central/ingest/trust/authority.hpp"

namespace tapline::trust {

struct RecoveredRoot {
    pki::Certificate root;
    std::vector<std::string> covered{};    ///< the devices whose certificates this key signed
    std::vector<std::string> uncovered{};  ///< the others
};

/// `devices` has one certificate per device. Without any, the root is that of make_authority().
[[nodiscard]] RecoveredRoot recover_root(
    const pki::Key& key, const std::vector<pki::Certificate>& devices, UtcTime now
);

/// Tells the operator which devices will return, in whole lines.
[[nodiscard]] std::string recovery_text(const RecoveredRoot& recovered);

}  // namespace tapline::trust
