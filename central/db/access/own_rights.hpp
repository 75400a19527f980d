// What the roles of `serve` and the page may do with tapline's own tables. Private to
// central/db/access.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "central/db/pg/session.hpp"

namespace tapline::access {

struct OwnRight {
    std::string statement;  ///< the GRANT that gives it
    bool exists = false;    ///< false: the schema is too old for it
    bool is_granted = false;
};

/// Returns every right that this kind of role needs. `role` is quoted, or empty for the session's.
/// Any role may call it.
[[nodiscard]] std::vector<OwnRight> read_own_rights(
    pg::Session& session, std::string_view kind, const std::string& role
);

}  // namespace tapline::access
