// The taps and the bar that a token gives a device which is working. They wait in its events until
// the token is used, because the name may have been a mistake.
#pragma once

#include <string>

#include "central/db/pg/session.hpp"

namespace tapline::fleet {

struct TokenPlacement {
    std::string taps;  ///< an array literal; empty: they stay
    std::string bar;   ///< empty: it stays
};

/// Whether a device with this name may send pours now.
[[nodiscard]] bool is_working(pg::Session& session, const std::string& name);

void defer_placement(
    pg::Session& session,
    const std::string& name,
    const std::string& code_id,
    const TokenPlacement& placement
);

/// Call it in the transaction that uses the token, before the device's status changes.
void apply_placement(pg::Session& session, const std::string& name, const std::string& code_id);

}  // namespace tapline::fleet
