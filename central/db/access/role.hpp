// Checks made on every kind of role before privileges are granted. Private to central/db/access.
#pragma once

#include <string>
#include <string_view>

#include "central/db/pg/session.hpp"

namespace tapline::access {

inline constexpr std::string_view app_kind = "app";
inline constexpr std::string_view gateway_kind = "gateway";
inline constexpr std::string_view page_kind = "page";

struct Names {
    std::string role;      ///< quoted for SQL
    std::string database;  ///< the same
    bool creates_roles = false;
};

/// Throws what grants.hpp lists. kind: one of those above.
[[nodiscard]] Names check_role(
    pg::Session& session, const std::string& role, std::string_view kind
);

}  // namespace tapline::access
