// Operator actions on image tokens. Such a token enrols a limited number of devices, which then
// wait for approval (enrollment.hpp).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "central/db/pg/session.hpp"
#include "common/system/clock.hpp"

namespace tapline::fleet {

struct ImageToken {
    std::string id;
    std::string state;  ///< valid, used_up, expired or revoked
    std::int64_t used_devices = 0;
    std::int64_t max_devices = 0;
    std::string expires_at;
    std::string created_by;
    std::optional<std::string> bar;
};

struct NewImageToken {
    std::string code;  ///< The database stores only its hash.
    std::string expires_at;
};

/// Its devices join the bar, if one is named.
[[nodiscard]] NewImageToken create_image_token(
    pg::Session& session,
    std::int64_t max_devices,
    std::int64_t days,
    const std::string& who,
    const std::string& bar_name = ""
);

/// The oldest comes first.
[[nodiscard]] std::vector<ImageToken> list_image_tokens(pg::Session& session);

/// The ids of the valid tokens that were created before this time.
[[nodiscard]] std::vector<std::string> usable_tokens_before(pg::Session& session, UtcTime time);

/// Devices that have used the token keep their status. Throws Error{usage, "unknown_token"}.
void revoke_image_token(
    pg::Session& session, const std::string& id, const std::string& who, bool dry_run = false
);

/// The names of the devices that wait for approval and whose token isn't revoked.
[[nodiscard]] std::vector<std::string> pending_image_devices(pg::Session& session);

}  // namespace tapline::fleet
