// Statements that reach beyond their database: roles, databases, the server's settings. Pure.
#pragma once

#include <map>
#include <string>

#include "common/revision/lineage.hpp"

namespace tapline::revision {

/// unknown: only running it tells, as with a DO block or SQL that the parser can't read.
enum class Reach { database, server, unknown };

[[nodiscard]] Reach reach_of(const std::string& sql);

struct RoleHistory {
    /// Maps each role that the upgrades create, rename or drop to its last name, or "" if dropped.
    std::map<std::string, std::string> final_names;
    bool sets_role = false;
};

[[nodiscard]] RoleHistory read_role_history(const Lineage& lineage);

/// Returns what a scratch database runs instead of the statement; may be empty. `missing` holds
/// only roles that the server lacks. A renamed one gets its last name, and a dropped one gets no
/// grants. Throws Error{refused, "cluster_wide"} if the statement needs one that is still to be
/// created.
[[nodiscard]] std::string without_cluster_wide(const std::string& sql, const RoleHistory& missing);

}  // namespace tapline::revision
