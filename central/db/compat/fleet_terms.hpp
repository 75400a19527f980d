// What "in service", "silent" and "waiting" mean, for every query about the fleet.
#pragma once

#include <string>
#include <string_view>

namespace tapline::compat {

[[nodiscard]] inline bool is_in_service(std::string_view status) {
    return status != "revoked" && status != "retired";
}

/// Expands these terms in SQL of ours. They work at every level of the schema. The argument is the
/// alias of a row of tapline.controller (c) or tapline.journal (j).
///   @in_service(c)  The device is neither revoked nor retired.
///   @in_use(j)      The journal isn't retired, or has reported since.
///   @silent(j)      It has sent no hello for ten minutes, plus two heartbeats on a metered link.
///   @waiting(j)     The backlog of its last hello, less the pours that have arrived since.
[[nodiscard]] std::string fleet_sql(std::string_view sql);

}  // namespace tapline::compat
