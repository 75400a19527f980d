// In which bar a controller stands. Only the page groups by it; settling doesn't know bars.
#pragma once

#include <string>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::page {

/// All of them or none. An empty name takes them out of their bar.
/// Error{usage, "unknown_controller" | "bad_bar_name"}; Error{refused, "behind_head"}.
void set_bar(
    pg::Session& session,
    const std::vector<std::string>& controllers,
    const std::string& name,
    const std::string& who
);

}  // namespace tapline::page
